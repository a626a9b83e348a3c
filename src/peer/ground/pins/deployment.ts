// What an operation tells about a call that a deploy key has made. src/peer/kubo/deploy decides from it what becomes
// public. An operation that reports nothing publishes nothing.
import type { CID } from 'multiformats/cid'

export interface Deployment {
  readonly keyId: string
  /** The caller has sent this block. */
  sent(cid: CID): Promise<void>
  /** The caller has sent all the data of this DAG. */
  sentDag(root: CID): void
  /** An edit has built this block, which may reveal something of the edit's sources. */
  built(cid: CID): void
  /** An edit starts from this DAG, or links to it. */
  builtFrom(root: CID): void
  beforePin(root: CID): void
  /** Ends the key's publication. Throws ACCESS_DENIED if somebody else keeps the content public. */
  beforeUnpin(root: CID): Promise<void>
}

export interface DeployOptions {
  deployment?: Deployment | undefined
}
