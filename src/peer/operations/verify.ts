// `potluck verify`: reads every block of the store, and starts a repair if it finds damage and the peer is online. A
// run that finds no damage clears the reported problem about corrupted blocks. No member has a copy of a local pin,
// so a block that one of them lacks is a problem too.
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../api/operation.ts'
import type { Verified } from '../../api/pins.ts'
import { textOf } from '../../base/bytes.ts'
import type { Problem } from '../../content/store/verify.ts'
import { counted } from '../../core/units.ts'
import { type DamagedPin, repairAdvice } from '../ground/pins/damaged-pins.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../ground/pins/pinset.ts'
import type { OwnFacts } from './status.ts'

interface VerifyDeps extends Pick<OwnFacts, 'store' | 'online' | 'monitor'> {
  pinning: PinningDeps
}

export async function verifyStore(
  { store, online, monitor, pinning }: VerifyDeps,
  options: LongOptions,
): Promise<Verified> {
  const { blocks, bytes, problems } = await store.verify({ signal: options.signal, onProgress: options.onProgress })

  if (problems.length > 0)
    await Promise.all([online?.components.pins.repair(), online?.components.vault()?.pins.repair()])

  const all = withDamagedPins(problems, await pinsetOf(pinning).findDamaged({ signal: options.signal }))
  if (all.length === 0) monitor.verified()

  return { blocks, bytes, problems: all.map(({ cid, problem }) => ({ cid: cid.toString(), problem })) }
}

/** One problem for each block, which also names the pins that lack it. */
function withDamagedPins(problems: readonly Problem[], pins: readonly DamagedPin[]): Problem[] {
  const keyOf = (cid: CID): string => textOf(cid.multihash.bytes)
  const byBlock = new Map(problems.map((problem) => [keyOf(problem.cid), problem]))

  for (const [key, [first, ...others]] of Map.groupBy(pins, ({ missing }) => keyOf(missing))) {
    const { root, missing } = first!
    const { cid, problem } = byBlock.get(key) ?? { cid: missing, problem: 'the block is missing' }
    const which =
      others.length === 0 ? `the pin ${root} is` : `the pin ${root} and ${counted(others.length, 'other')} are`

    byBlock.set(key, { cid, problem: `${problem}; ${which} incomplete: ${repairAdvice(root)}` })
  }

  return [...byBlock.values()]
}
