// Notes that tell the user why a pin differs from what was requested. Pure.
import * as commands from '../../../advice/commands.ts'
import type { AddOptions, KeepOptions } from '../../../api/content.ts'
import type { PinInfo } from '../../../api/pins.ts'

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

/** For content that is stored without a pin. The other options of a pin are refused. */
export function unpinnedNote({ label }: Pick<AddOptions, 'label'>): string | undefined {
  return label ? 'the label was not stored, because only a pin has one' : undefined
}

/** Names the options of `add` that were given, but apply only to a path. */
export function streamNote(options: AddOptions): string | undefined {
  const { reference, hidden, ignore = [], preserveMode, preserveMtime } = options
  const pathOptions = { reference, hidden, ignore: ignore.length > 0, preserveMode, preserveMtime }

  const unused = Object.entries(pathOptions).flatMap(([name, isGiven]) => (isGiven ? [`'${name}'`] : []))
  if (unused.length === 0) return undefined
  return `${unused.join(' and ')} had no effect, because the content is a stream and not a path`
}

/** Appends a note, if there is one, to that of a result. */
export function withNote<Result extends { note?: string | undefined }>(
  result: Result,
  note: string | undefined,
): Result {
  if (note === undefined) return result
  return { ...result, note: result.note === undefined ? note : `${result.note}; ${note}` }
}

const ordinals = ['first', 'second', 'third']

export function fewMembersNote(possibleHolders: number, { offload }: { offload: boolean | undefined }): string {
  const other = offload ? ' other' : ''
  const members = possibleHolders === 1 ? `there is 1${other} member` : `there are ${possibleHolders}${other} members`
  const next = ordinals[possibleHolders] ?? `${possibleHolders + 1}th`

  return `${members} that can hold it; it gets a ${next} copy when another joins`
}
