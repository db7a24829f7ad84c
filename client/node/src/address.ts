import { BlockList, isIP } from 'node:net';

/** The address of a gRPC port. An IPv6 `host` has no brackets, but `text` has them. */
export interface Address {
  readonly host: string;
  readonly port: number;
  readonly text: string;
}

/** Parses HOST:PORT or [IPV6]:PORT. */
export function parseAddress(given: string): Address {
  const text = given.trim().toLowerCase();
  const [, name, ipv6, digits] = /^(?:([^\s:/?#@[\]]+)|\[(.+)]):(\d+)$/.exec(text) ?? [];
  const port = Number(digits);
  if (!(port >= 1 && port <= 65_535) || (ipv6 && isIP(ipv6) !== 6)) throw new TypeError(`the endpoint '${given}' is not HOST:PORT`);
  return { host: name ?? ipv6, port, text };
}

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8);
LOOPBACK.addAddress('::1', 'ipv6');

/** No name is resolved, because its address could change later. */
export function isLoopback({ host }: Address): boolean {
  return host === 'localhost' || (isIP(host) !== 0 && LOOPBACK.check(host, isIP(host) === 4 ? 'ipv4' : 'ipv6'));
}
