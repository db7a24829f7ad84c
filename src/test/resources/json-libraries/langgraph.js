// LangGraph's checkpointer and store, unmodified: an agent's history must have every checkpoint that has been saved.
import { deepEqual, equal } from 'node:assert/strict';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';
import { connect, rounds } from './rounds.js';

const redis = await connect();
const saver = new RedisSaver(redis);
const embed = { embedDocuments: async (texts) => texts.map(vector), embedQuery: async (text) => vector(text) };
const store = new RedisStore(redis, { index: { dims: 2, embed, distanceType: 'l2' } });
await store.setup();

function vector(text) {
  return [Number(text.match(/\d+/)[0]), 1];
}

await rounds(async (n) => {
  const thread = { configurable: { thread_id: `thread-${Math.floor(n / 10)}`, checkpoint_ns: '' } };
  const id = `checkpoint-${String(n).padStart(6, '0')}`;
  const checkpoint = { ...emptyCheckpoint(), id, channel_values: { n }, channel_versions: { n } };
  const saved = await saver.put(thread, checkpoint, { source: 'loop', step: n, parents: {} }, { n });
  await saver.putWrites(saved, [['next', n]], 'task');

  const latest = await saver.getTuple(thread);
  deepEqual([latest.checkpoint.channel_values, latest.pendingWrites], [{ n }, [['task', 'next', n]]]);
  const history = [];
  for await (const tuple of saver.list(thread, { limit: 10 })) history.push(tuple.metadata.step);
  equal(history.length, n < 10 ? n : (n % 10) + 1);

  await store.put(['memories'], `m${n}`, { text: `fact ${n}` });
  equal((await store.search(['memories'], { query: `about ${n}`, limit: 1 }))[0]?.key, `m${n}`);
});
