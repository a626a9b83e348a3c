// A mount runs in its own process, so it sends the failures that no caller receives to the peer's log and metrics.
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { PeerCalls } from './protocol.ts'

/** Returns an error handler that reports the failure of `task` to the peer. It is the mount's form of `logged`. */
export function loggedByPeer(peer: PeerCalls, task: string): (error: unknown) => void {
  return (error) => {
    const code = codeOf((error as Error | undefined)?.cause) ?? codeOf(error)
    // This fails only if the peer is gone, which ends this process too.
    peer.failed({ task, code, message: sentenceOf(error) }).catch(() => {})
  }
}
