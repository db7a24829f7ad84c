// LangGraph's own validation suite for checkpointers, for vitest. It flushes the database that REDIS_URL names.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { createClient } from 'redis';

const redis = await createClient({ url: process.env.REDIS_URL }).connect();

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  async createCheckpointer() {
    await redis.flushDb();
    return new RedisSaver(redis);
  },
  afterAll: () => redis.quit(),
});
