import type { Socket } from 'node:net';
import * as grpc from '@grpc/grpc-js';
import { MAX_TIMER_MS } from './lifetime.js';

const PING_INTERVAL_MS = 10_000;
const TICK_MS = 1_000;

/** Ticks are counted, and not the time, so that a blocked event loop does not make a connection look silent. */
const MAX_SILENT_TICKS = 15;

/** Pings make a healthy node send something. They have no timeout, because `Monitored` decides when a connection is lost. */
export const KEEPALIVE: grpc.ChannelOptions = {
  'grpc.keepalive_time_ms': PING_INTERVAL_MS,
  'grpc.keepalive_timeout_ms': MAX_TIMER_MS,
  'grpc.keepalive_permit_without_calls': 1,
};

/**
 * Credentials whose connections are closed when no byte has arrived for 15 s. grpc-js would count only the response to a ping
 * as a sign of life, and on a slow link that response waits behind megabytes of data. Credentials are the only extension point
 * of grpc-js that gets the socket.
 */
export class Monitored extends grpc.ChannelCredentials {
  constructor(private readonly inner: grpc.ChannelCredentials) {
    super();
  }

  _isSecure(): boolean {
    return this.inner._isSecure();
  }

  _equals(other: grpc.ChannelCredentials): boolean {
    return other instanceof Monitored && this.inner._equals(other.inner);
  }

  _createSecureConnector(...given: Parameters<grpc.ChannelCredentials['_createSecureConnector']>): grpc.experimental.SecureConnector {
    const connector = this.inner._createSecureConnector(...given);
    return {
      connect: async (socket) => {
        const connected = await connector.connect(socket);
        closeWhenSilent(connected.socket);
        return connected;
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }
}

function closeWhenSilent(socket: Socket): void {
  let [bytesRead, silentTicks] = [socket.bytesRead, 0];
  const timer = setInterval(() => {
    silentTicks = socket.bytesRead === bytesRead ? silentTicks + 1 : 0;
    bytesRead = socket.bytesRead;
    if (silentTicks >= MAX_SILENT_TICKS) socket.destroy();
    if (socket.destroyed) clearInterval(timer);
  }, TICK_MS).unref();
}
