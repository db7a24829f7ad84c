import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import * as grpc from '@grpc/grpc-js';
import { isLoopback, type Address } from './address.js';
import * as check from './checks.js';

export interface SecurityOptions {
  /**
   * True to trust the default authorities, or PEM: `ca` has those to trust. `cert` and `key` identify the user if there is
   * no token; create a new client when the certificate has been renewed.
   */
  tls?: boolean | { ca?: string | Buffer; cert?: string | Buffer; key?: string | Buffer };
  /** The name that the certificates of all nodes must have. By default each must have its node's host, or that of the first endpoint. */
  serverName?: string;
  /** An access token, or a function that returns the current one. */
  token?: string | (() => string);
  /** Whether the token may be sent without TLS to other hosts than localhost and loopback addresses, and through a proxy. */
  allowPlaintextCredentials?: boolean;
}

/** TLS forbids an IP address as the server name indication, and Node.js enforces that, but grpc-js always sends a name. */
const NO_SERVER_NAME = 'ip-address.invalid';

/** How the nodes name this process as the owner of leases, locks, snapshots and watches. Metadata must be ASCII. */
const PROCESS = `${process.pid}@${hostname()}`.replace(/[^!-~]/g, '?');

const pem = check.nonEmpty(check.copiedBytes);
const pemFiles = check.options({ ca: pem, cert: pem, key: pem });

function bearer(given: unknown, name: string): string {
  const token = check.text(given, name).trim();
  if (!/^[!-~]+$/.test(token)) throw new RangeError(`${name} must be one or more printable ASCII characters without spaces; if there is none, leave it out`);
  return `Bearer ${token}`;
}

/** @internal */
export const SECURITY_OPTIONS = {
  tls: (given: unknown, name: string) => (typeof given === 'boolean' ? (given ? {} : undefined) : pemFiles(given, name)),
  serverName: check.nonEmpty(check.text),
  token: (given: unknown, name: string): (() => string) => {
    if (typeof given === 'function') return () => bearer(given(), 'the result of the token function');
    const header = bearer(given, name);
    return () => header;
  },
  allowPlaintextCredentials: check.boolean,
};

type Settings = { [Name in keyof typeof SECURITY_OPTIONS]?: ReturnType<(typeof SECURITY_OPTIONS)[Name]> };

/** @internal The TLS settings and the token of a client, which are the same for given and for learned addresses. */
export class Credentials {
  readonly #settings: Settings;
  readonly #firstHost: string;
  readonly #isConfinedToLoopback: boolean;

  constructor(settings: Settings, given: Address[]) {
    this.#settings = settings;
    this.#firstHost = given[0].host;
    this.#isConfinedToLoopback = settings.token !== undefined && !settings.tls && !settings.allowPlaintextCredentials;
    const exposed = given.find((address) => !this.mayBeSentTo(address));
    if (exposed) {
      throw new TypeError(`the token would be sent to ${exposed.text} without TLS; set tls, or allowPlaintextCredentials if nobody else can read this network`);
    }
  }

  mayBeSentTo(address: Address): boolean {
    return !this.#isConfinedToLoopback || isLoopback(address);
  }

  /** The headers of a call, with the current token. */
  metadata(): grpc.Metadata {
    const metadata = new grpc.Metadata();
    metadata.set('aitta-process', PROCESS);
    if (this.#settings.token) metadata.set('authorization', this.#settings.token());
    return metadata;
  }

  channelTo({ host, port }: Address): { credentials: grpc.ChannelCredentials; options: grpc.ChannelOptions } {
    const { tls, serverName } = this.#settings;
    const name = serverName?.replace(/^\[|]$/g, '') ?? host;
    const options = {
      'grpc.default_authority': `${isIP(name) === 6 ? `[${name}]` : name}:${port}`,
      ...(this.#isConfinedToLoopback && { 'grpc.enable_http_proxy': 0 }),
      ...(tls && { 'grpc.ssl_target_name_override': isIP(name) ? NO_SERVER_NAME : name }),
    };
    if (!tls) return { credentials: grpc.credentials.createInsecure(), options };
    const verify = (_: string, certificate: PeerCertificate): Error | undefined => {
      const mismatch = checkServerIdentity(name, certificate);
      // Behind a load balancer, the nodes' certificates may have only the balancer's name.
      return mismatch && (serverName || checkServerIdentity(this.#firstHost, certificate)) ? mismatch : undefined;
    };
    return { credentials: grpc.credentials.createSsl(tls.ca, tls.key, tls.cert, { checkServerIdentity: verify }), options };
  }
}
