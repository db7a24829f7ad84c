/**
 * The data model, as pure functions. Start with {@link io.aitta.kv.Evaluator}, which runs operations on the primary and
 * produces log entries. Each operation is a function over a {@code KeySpace}. {@link io.aitta.kv.rows.RowLayout} turns an
 * entry into the rows that every replica writes, and {@code Deduplicator} recognizes retries.
 *
 * <p>This package evaluates operations: a write over a {@code WriteView}, and a read over a {@code ReadView}. It uses the
 * subpackages, and each of those uses only the ones before it:
 *
 * <ul>
 *   <li>{@code rows}: the layout of a partition in sorted rows.
 *   <li>{@code space}: {@code KeySpace}, and the limits of an operation.
 *   <li>{@code types}: strings, hashes, and the rows of any collection.
 *   <li>{@code leases}: leases and mutexes, and their timers.
 * </ul>
 *
 * <p>Redis commands are operations too, but this package knows none of them. An evaluator is handed a {@link io.aitta.kv.CommandTable}.
 *
 * <p>A request with keys of several partitions runs in the subpackage {@code coordinator} instead of an evaluator. That package
 * fills its entries with the same {@code EntryBuilder} and {@code RequestCursor}. {@code PartitionLocks} is the partition's side.
 *
 * <p>Keys expire by the time in the log entries, which is the primary's clock, kept within 5 s of the clocks of most
 * nodes. An expired key reads as missing at once; {@code ExpirySweeper} removes it later by an ordinary write. Writers
 * cannot outrun that: for each expiry time that they write, {@code ExpiryDebt} removes two expired keys before it takes
 * further expiry times. Fields of hashes expire the same way: a key has one entry in the index, at the earliest of its
 * times ({@code Expiry}).
 *
 * <p>Each collection type ({@code HashValue}, and those in the package
 * {@code redis}) is an encoding over {@code Elements}, which turns a command's writes into one generic change. So
 * replication, snapshots and splits know no types. Queues leave tombstones, which iterators would step over: the header
 * says where the live rows are ({@code Extents}), and a key that is created again gets a new prefix for its rows.
 *
 * <p>A small hash, set, sorted set or list has its rows inside its header ({@code PackedRows}), until it outgrows 1
 * KiB. {@code Elements} hides that from the types. Replicas still apply without reading, so each logged change of a
 * packed collection contains all its packed rows, in addition to the list of rows that have changed.
 *
 * <p>A string above 16 KiB is stored like a large collection, as a header and {@code Chunks} of 8 KiB, so a command
 * logs only the chunks that it touches ({@code StringValue}). Setting the whole string logs the whole value: watchers
 * get that value, and {@code RowLayout} splits it into chunks. Reads and scans reassemble the string at the replica,
 * from one snapshot. Only backups see the chunks.
 *
 * <p><b>Copying collections.</b> Export, import, {@code DUMP} and {@code RESTORE} ({@code redis.rdb}) all move a
 * collection as {@code Element}s, which {@code ElementCodec} reads from stored rows and loads through the class of the
 * type. Only an administrator's load writes stored rows: see {@code PartitionLoad}.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>How much one operation may read and write, and for how long: {@code MeteredRows}; several large ones together,
 *       {@code WorkMemory}.
 *   <li>The keys, the check and the function of a gRPC write: {@code KeyWrites}; of every kind of operation,
 *       {@code OperationType}.
 *   <li>How many keys the ranges of a transaction may have: {@code TransactionRanges}; which rows are fetched for them, {@code RangeUse};
 *       which are read together, {@code SharedSeeks}.
 *   <li>Whether a script or transaction runs as a read: {@code ReadAttempts}.
 *   <li>Why a write waits or is sent again, and what resumes it: {@code WriteDelay}.
 *   <li>Whether an operation waits for the disk: {@code Deferral}; which rows are prefetched for it, {@code Trials}.
 *   <li>Which rows a log entry writes: {@code RowLayout}.
 *   <li>What a write logs: {@code WriteView}; about the value that it replaces, {@code OldValues}; what a rollback undoes, {@code WriteSet}.
 *   <li>What a transaction or script need not log: {@code NetEffect}; where its temporary collections are, {@code Drafts}.
 *   <li>Which expired keys and fields one operation removes: {@code ExpiryRemoval}.
 *   <li>When a lease ends: {@code LeaseTimers}; which keys belong to it, {@code LeaseMembers}; which keys are reserved for it, {@code LeaseKeys}.
 *   <li>The time of an operation: {@code LogClock}.
 *   <li>Whether a key that Redis's WATCH found missing has existed since: {@code RemovalHistory}.
 *   <li>Which blocked client gets an element: {@code Waiters}; when it is served and told, {@code WaiterService}.
 *   <li>Which blocked client with keys in several partitions is woken: {@code WakeUps}.
 *   <li>What a partition does with a lock request of its table's coordinator, and when the lock request yields: {@code PartitionLocks}.
 *   <li>What fits into a log entry: {@code EntryBuilder}; in which order, {@code RequestCursor}.
 *   <li>Which exceptions fail one request, and which stop the replica: {@code OperationRunner}.
 *   <li>Whether a write with a request id is a retry: {@code RememberedRequests}; for how long, {@code RequestRetention}.
 *   <li>Which write sessions a partition keeps: {@code SessionTable}; which are on the heap, {@code SessionCache}.
 * </ul>
 */
package io.aitta.kv;
