// Notes that tell the user why a pin differs from what was requested. Pure.
import * as commands from '../../advice/commands.ts'
import type { KeepOptions } from '../../api/content.ts'
import type { PinInfo } from '../../api/pins.ts'

/** Says that an existing pin keeps more copies or lasts longer than requested, and how to change that. */
export function overruledNote({ copies }: KeepOptions, status: PinInfo): string | undefined {
  const keepsCopies = status.overruled?.includes('copies')
  const keepsExpiry = status.overruled?.includes('expiry')
  if (!keepsCopies && !keepsExpiry) return undefined

  const keptCopies = `keeps ${status.copies} copies instead of ${copies}`
  if (!keepsExpiry)
    return `it was already pinned, and ${keptCopies}; to lower that, run '${commands.pinSet(status.cid, `${copies}`)}'`

  const keptExpiry = status.expires === undefined ? 'does not expire' : `does not expire until ${status.expires}`
  const kept = keepsCopies ? `${keptCopies} and ${keptExpiry}` : keptExpiry
  const cids = status.alsoAs ? [status.cid, status.alsoAs] : [status.cid]
  const removals = cids.map((cid) => `'${commands.pinRm(cid)}'`).join(' and ')

  return `it was already pinned, and ${kept}; to lower that, run ${removals} and pin it again`
}

const ordinals = ['first', 'second', 'third']

export function fewMembersNote(possibleHolders: number, { offload }: { offload: boolean | undefined }): string {
  const other = offload ? ' other' : ''
  const members = possibleHolders === 1 ? `there is 1${other} member` : `there are ${possibleHolders}${other} members`
  const next = ordinals[possibleHolders] ?? `${possibleHolders + 1}th`

  return `${members} that can hold it; it gets a ${next} copy when another joins`
}
