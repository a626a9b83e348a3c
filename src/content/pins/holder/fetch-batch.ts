// Completes many small replicas with one fetch, and with shared database transactions. It handles only the ordinary
// case: after any obstacle the holder fetches each of them alone (fetch.ts), which finds out which one has failed and
// why.
import { linkedController } from '../../../base/abort.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import { smallPins } from '../small-pins.ts'
import type { Replica } from './copy-index.ts'

interface Batch {
  replicas: readonly Replica[]
  sources: PeerInfo[]
  /** True for a replica whose fetch has been cancelled meanwhile. */
  isAborted: (replica: Replica) => boolean
  signal: AbortSignal
}

/** Returns true if every block was read or received, and false if some were skipped as already verified. */
export async function fetchBatch(
  { store, fetcher, holdings, room }: Context,
  { replicas, sources, isAborted, signal }: Batch,
): Promise<boolean> {
  const sizeBytes = replicas.reduce((sum, replica) => sum + replica.sizeBytes, 0)
  if (room.verdict(sizeBytes) !== 'fits')
    throw new PinsError('NO_ROOM', 'there may be no space for the whole batch of pins')

  using lease = store.lease(`hold ${replicas.length} pins`, { isHeld: true })
  using reservation = room.reserve(sizeBytes, lease)

  const { controller, detach } = linkedController(signal)
  using _detaching = { [Symbol.dispose]: detach }
  const onProgress = (): void => {
    const { bytes } = session.report()
    if (bytes > sizeBytes) controller.abort(new PinsError('PIN_INVALID', 'a pin in the batch is larger than stated'))
    else reservation.noteReceived(bytes)
  }

  const roots = replicas.map(({ cid }) => cid)
  const options = { hints: sources, background: true, patienceMs: smallPins.patienceMs, signal, onProgress }
  await using session = fetcher.session(roots[0]!, lease, options)

  // Received blocks are verified on arrival. Local blocks are reread, since they may be corrupt, except that
  // `shortcuts` skips the DAGs that were verified for another replica.
  using shortcuts = store.whole?.shortcuts({ isHeld: true })
  await session.fetchAll(roots, { rereads: true, shortcuts, signal: controller.signal })
  controller.signal.throwIfAborted()

  const completing = replicas.filter((replica) => !isAborted(replica)).map((replica) => holdings.complete(replica))
  // Wait for all completions before throwing the error of any, because the lease must last until every root is durable.
  await Promise.allSettled(completing)
  await Promise.all(completing)

  if (replicas.every(({ isHeld }) => isHeld)) reservation.keep()
  return !shortcuts?.wereTaken
}
