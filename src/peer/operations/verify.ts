// `potluck verify`: reads every block of the store, and starts a repair if it finds damage and the peer is online. A
// run that finds no damage clears the reported problem about corrupted blocks.
import type { LongOptions } from '../../api/operation.ts'
import type { Verified } from '../../api/pins.ts'
import type { OwnFacts } from './status.ts'

export async function verifyStore(
  { store, online, monitor }: Pick<OwnFacts, 'store' | 'online' | 'monitor'>,
  options: LongOptions,
): Promise<Verified> {
  const { blocks, bytes, problems } = await store.verify({ signal: options.signal, onProgress: options.onProgress })

  if (problems.length === 0) monitor.verified()
  else await Promise.all([online?.components.pins.repair(), online?.components.vault()?.pins.repair()])

  return { blocks, bytes, problems: problems.map(({ cid, problem }) => ({ cid: cid.toString(), problem })) }
}
