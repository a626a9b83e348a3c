// The interface between simulated clients and a record store. The workload uses nothing else, so the checkers can run
// against the real records, and against toy stores that violate each guarantee on purpose.
import type { Leaving } from '../faults.ts'

export interface Shown {
  /** The values of all siblings. */
  values: string[]
  /** The causal context, which a later write passes to replace these values. */
  context: unknown
}

export interface ClientWrite {
  /** The value to write. Undefined removes the key. */
  value: string | undefined
  /**
   * Selects the values to replace. The context of a `get` replaces the values that the `get` returned, `unread`
   * replaces all values that the peer finds, and undefined replaces none.
   */
  context: unknown | 'unread'
  /** Makes the write linearizable. It then needs a majority of the key's voters. */
  strict: boolean
  /** Writes only if the key has not changed since `context` was read. */
  isConditional: boolean
  /** Requires a quorum of answers. */
  isQuorum?: boolean
}

export interface Written {
  /** Names of the peers that have acknowledged the write as durable. */
  acknowledgedBy: string[]
  /** The values of all siblings after the write, including its own. */
  left: string[]
  /** True if the write had its quorum only because stand-ins counted. */
  hadStandIns?: boolean
}

export interface Program extends Leaving {
  get(key: string, options: { strict: boolean; quorum?: boolean }): Promise<Shown>
  /** If this throws, `isRefusal` tells whether the write certainly had no effect. */
  write(key: string, write: ClientWrite): Promise<Written>
  list(): Promise<string[]>
  /** Calls `listen` with a key's values when they change. Returns a function that stops watching. */
  watch(listen: (key: string, values: string[]) => void): () => void
  /** True for an error after which the write has certainly not happened, and never will. */
  isRefusal(error: unknown): boolean
  /** Rotates the cluster secret, in runs that enable rotation. */
  rotate?(): Promise<void>
  /** Changes the peer's zone and capacity until its next start. */
  move?(to: { zone: string; capacity: number }): Promise<void>
  /** Changes the `copies` setting until the next start. */
  setCopies?(copies: number): void
  setPolicy?(prefix: string, isStrict: boolean): Promise<unknown>
  /** Recovers from the loss of a majority. Returns false if no recovery was needed. */
  recover?(): Promise<boolean>
  inspect(): Inspected
}

/** A peer's final state for the checkers, read directly from its tables. */
export interface Inspected {
  /** The peer's copy of a key, if it has one. */
  held(key: string): { values: string[]; removed: boolean } | undefined
  /** True if this peer owns the key by its own view. */
  owns(key: string): boolean
  /** The number of writes that the peer has yet to deliver as a stand-in. */
  hints: number
  epoch: string
  /** The ID of the peer's current cluster secret, in runs that enable rotation. */
  secret?: string | undefined
}
