// Three Aitta nodes on this machine, behind one address, as a load balancer or a Kubernetes service would provide it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

const HOST = '127.0.0.1';
const PORTS = ['grpc', 'cluster', 'http', 'redis', 'replication'];

export class Cluster {
  #dir = mkdtempSync(join(tmpdir(), 'aitta-bullmq-'));
  #command;
  #nodes;

  /** @param command the words that run `aitta` */
  constructor(command) {
    this.#command = command;
    process.on('exit', () => {
      this.#nodes?.forEach((node) => node.process?.kill('SIGKILL'));
      rmSync(this.#dir, { recursive: true, maxRetries: 5 });
    });
    process.on('SIGINT', () => process.exit(130));
  }

  /** Starts the nodes, and returns the address for Redis clients. */
  async start() {
    const free = await freePorts(3 * PORTS.length);
    this.#nodes = ['n1', 'n2', 'n3'].map((id) => ({ id, ...Object.fromEntries(PORTS.map((use) => [use, free.pop()])) }));
    await Promise.all(this.#nodes.map((node) => this.startNode(node)));
    let turn = 0;
    const balancer = createServer({ noDelay: true }, (client) => {
      const ready = this.#nodes.filter((node) => node.isReady);
      const node = connect({ host: HOST, port: ready[turn++ % ready.length].redis, noDelay: true });
      pipeline(client, node, client, () => client.destroy());
    });
    await once(balancer.listen(0, HOST), 'listening');
    return { host: HOST, port: balancer.address().port };
  }

  async startNode(node) {
    const [program, ...words] = this.#command;
    const seeds = this.#nodes.map((seed) => `${HOST}:${seed.cluster}`).join();
    words.push('serve', '--node-id', node.id, '--data-dir', join(this.#dir, node.id), '--host', HOST, '--seeds', seeds);
    words.push('--stop-with', process.pid, ...PORTS.flatMap((use) => [`--${use}-port`, node[use]]));
    const logFile = join(this.#dir, `${node.id}.log`);
    const log = openSync(logFile, 'a');
    const env = { AITTA_JAVA_OPTS: '-Xmx512m -XX:TieredStopAtLevel=1', ...process.env };
    node.process = spawn(program, words, { env, stdio: ['ignore', log, log] });
    closeSync(log);
    while (!node.isReady) {
      if (node.process.exitCode !== null) throw new Error(`${node.id} has exited:\n${readFileSync(logFile)}`);
      await sleep(200);
      node.isReady = await get(node, '/ready').then((response) => response.ok, () => false);
    }
  }

  /** Kills the primary of Redis's database 0 without warning, and returns its node. */
  async killPrimary() {
    for (; ; await sleep(200)) {
      const { partitions } = await (await get(this.#nodes[0], '/aitta/v1/partitions?table=default&live=true')).json();
      const primary = partitions?.[0].replicas.find((replica) => replica.role === 'ROLE_PRIMARY');
      const node = this.#nodes.find(({ id }) => id === primary?.node);
      if (node) {
        node.isReady = false;
        node.process.kill('SIGKILL');
        await once(node.process, 'exit');
        return node;
      }
    }
  }
}

function get(node, path) {
  return fetch(`http://${HOST}:${node.http}${path}`);
}

/** Avoids the ephemeral range, where a connection could take the port of a node that is restarting. */
async function freePorts(count) {
  const ports = [];
  for (let port = 8_400 + Math.floor(Math.random() * 1_500); ports.length < count; port++) {
    const server = createServer().listen(port, HOST);
    if (await once(server, 'listening').then(() => true, () => false)) {
      await once(server.close(), 'close');
      ports.push(port);
    }
  }
  return ports;
}
