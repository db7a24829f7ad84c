// The gRPC methods that the client calls, with the types that generate.mjs derives from the .proto files.
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { AdminDefinition } from './generated/aitta/v1/admin.js';
import { KvDefinition, type DeepPartial, type MessageFns } from './generated/aitta/v1/kv.js';
import { LockingDefinition } from './generated/aitta/v1/lock.js';

export interface Method<Request, Response> {
  readonly path: string;
  readonly isRead: boolean;
  /** Whether the method may be repeated without a request id. */
  readonly isIdempotent: boolean;
  encode(request: Request): Buffer;
  decode(data: Buffer): Response;
}

interface Definition<Request, Response> {
  name: string;
  requestType: MessageFns<Request>;
  responseType: MessageFns<Response>;
  options: { idempotencyLevel?: string };
}

type Methods<Definitions> = {
  [Name in keyof Definitions]: Definitions[Name] extends Definition<infer Request, infer Response> ? Method<DeepPartial<Request>, Response> : never;
};

function service<Definitions extends Record<string, Definition<unknown, unknown>>>(given: { fullName: string; methods: Definitions }): Methods<Definitions> {
  const method = ({ name, requestType, responseType, options }: Definition<unknown, unknown>): Method<object, unknown> => ({
    path: `/${given.fullName}/${name}`,
    isRead: options.idempotencyLevel === 'NO_SIDE_EFFECTS',
    isIdempotent: options.idempotencyLevel !== undefined,
    encode: (request) => asBuffer(requestType.encode(requestType.fromPartial(request)).finish()),
    decode: (data) => responseType.decode(data),
  });
  return Object.fromEntries(Object.entries(given.methods).map(([name, definition]) => [name, method(definition)])) as Methods<Definitions>;
}

/** Does not copy. */
export function asBuffer(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
}

export const Kv = service(KvDefinition);
export const Locking = service(LockingDefinition);
export const Admin = service(AdminDefinition);

/** Needs no token. The request's only field is the name of a service. Any response means that the node has that service. */
export const HEALTH_CHECK: Method<string, void> = {
  path: '/grpc.health.v1.Health/Check',
  isRead: true,
  isIdempotent: true,
  encode: (name) => asBuffer(new BinaryWriter().tag(1, WireType.LengthDelimited).string(name).finish()),
  decode: () => {},
};
