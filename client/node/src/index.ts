export { connect } from './client.js';
export type { Client, ConnectOptions, CreateTableOptions, TableInfo, TableOptions } from './client.js';
export * from './errors.js';
export type { Election, Lease, LockOptions } from './lock.js';
export type { Table } from './table.js';
export type * from './types.js';
export type { Watch, WatchEvent, WatchOptions } from './watch.js';
