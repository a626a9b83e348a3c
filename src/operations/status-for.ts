// The three things that `status` can be asked for: this peer, one pin, or a preview of a change of members.
// status.ts, pins.ts and preview.ts answer them.
import type { PreviewOptions, Status } from '../api/peer.ts'
import type { PinInfo, PreviewInfo } from '../api/pins.ts'
import { NodeError } from '../home/errors.ts'
import { learnMachines } from '../node/catch-up.ts'
import { requireMember } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import { rootOf } from './content.ts'
import type { Operations } from './operations.ts'
import { type PinningDeps, pinStatus } from './pins.ts'
import { previewChange } from './preview.ts'
import type { Reading } from './reading.ts'
import { type OwnFacts, wholeStatus } from './status.ts'

interface StatusDeps extends OwnFacts {
  operations: Operations
  reading: Reading
  pinning: PinningDeps
  needOnline: () => Online
}

export async function statusFor(
  deps: StatusDeps,
  ref: string | undefined,
  { preview, ...options }: Partial<PreviewOptions>,
): Promise<Status | PinInfo | PreviewInfo> {
  const { operations, reading, pinning, clock } = deps
  if (preview !== undefined) {
    if (ref !== undefined) throw new NodeError('REQUEST_INVALID', 'a preview is of all pins, not of one')
    const online = deps.needOnline()
    const components = requireMember(online.components)
    return await operations.run(options, async (signal) => {
      await learnMachines(online, /^forget=(.+)$/su.exec(preview)?.slice(1) ?? [], { clock, signal })
      return await previewChange(components, online.machines.names, preview, { signal })
    })
  }
  if (ref === undefined) return await operations.run(options, (signal) => wholeStatus(deps, { signal }))
  return await reading.run(ref, 'status', options, async (content, resolved, signal) =>
    pinStatus(pinning, await rootOf(content, resolved, signal), { signal }),
  )
}
