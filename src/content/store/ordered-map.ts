// What the catalog needs of each map in its database, so that it also runs over a disk in memory.

/** An ordered map in the database. Changes must be made within a transaction, unless `DeferringMap` defers them. */
export interface OrderedMap<Value = Uint8Array, Key = Uint8Array> {
  get(key: Key): Value | undefined
  /**
   * Like `get` without a copy. The buffer is valid until the next read, and only its `length` gives the value's size.
   */
  getBinaryFast?(key: Key): Uint8Array | undefined
  put(key: Key, value: Value): unknown
  remove(key: Key): unknown
  doesExist(key: Key): boolean
  getCount(): number
  /** Has the count without a scan. */
  getStats?(): object
  /** Entries from `start` to before `end`, in key order. With `snapshot: false`, later changes may be visible. */
  getRange(options: {
    start?: Key
    exclusiveStart?: boolean
    end?: Key
    limit?: number
    snapshot?: boolean
  }): Iterable<{ key: Key; value: Value }>
}
