// A strict write while some member runs potluck 0.1.0, which has no layouts. A conditional write uses the ballots of
// compare-and-set.ts. Any other reads the key from a majority first, and is then stored like a plain write.

import type { Asked, Outcome } from '../coordinator.ts'
import type { WriteRequest } from '../strict/change.ts'
import { versionOf } from '../version.ts'
import { type CompareAndSetDeps, compareAndSet } from './compare-and-set.ts'

/** Safe only while the membership does not change. */
export async function writeWithoutLayout(
  deps: CompareAndSetDeps,
  { key, sign, context, expected }: WriteRequest,
  asked: Asked,
): Promise<Outcome> {
  const { coordinator } = deps
  if (expected) return await compareAndSet(deps, { key, sign, expected, asked })

  const present = await coordinator.present(key, asked)
  const write = await sign(context ?? versionOf(present.set))
  return await coordinator.write(write, asked)
}
