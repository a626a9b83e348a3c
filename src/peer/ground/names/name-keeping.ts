// Finds out whether a pin keeps the content that a name points to. A name that was set without `pin` keeps nothing by
// itself, and protects a pin from removal only if its value begins with that pin's root.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { CheckResult } from '../../../api/peer.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { eachOf } from '../../../base/parallel.ts'
import { isTrash, isWanted, pinKey, pinOf } from '../../../content/pins/pin.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { Found } from '../../../content/records/types.ts'
import { impliedBytes } from '../../../core/block.ts'
import { acceptPartial, Inconclusive, untilGap } from '../../../core/inconclusive.ts'
import { counted } from '../../../core/units.ts'
import type { Components } from '../../node/assemble.ts'
import { type PathSources, pinsOnPath } from '../../node/named-content.ts'
import { failedCheck, passedCheck } from '../check-results.ts'
import { operationLimits, operationTimes } from '../limits.ts'

export interface KeepingDeps extends Pick<Components, 'records' | 'roots' | 'names' | 'isAlone'>, PathSources {
  clock: Clock
}

/** `unknown`: the members that store the pin's record did not answer. */
type Keeping = 'pinned' | 'trash' | 'unpinned' | 'unknown'

/** The CID whose pin would keep a name's value. Undefined if the value is other text. */
export async function rootToKeep(deps: KeepingDeps, value: string, options: Abortable): Promise<CID | undefined> {
  const [pin] = await pinsOnPath(deps, value, options)
  return pin ?? targetOf(value)
}

/** Reads one record, however many pins there are. It never fails for lack of answers. */
export async function keepingOf(deps: KeepingDeps, root: CID, options: Abortable): Promise<Keeping> {
  const { records, clock } = deps
  if (impliedBytes(root)) return 'pinned'

  const key = pinKey(root)
  const get = (signal: AbortSignal) => records.get(key, { signal })
  const read = await withDeadline(clock, operationTimes.nameTargetMs, 'reading a pin', get, options).catch(
    (error: Error) => new Inconclusive(records.peek(key), error),
  )

  const keeping = keepingBy(deps, root, acceptPartial(read))
  return keeping === 'unpinned' && read instanceof Inconclusive ? 'unknown' : keeping
}

function keepingBy({ roots, isAlone }: KeepingDeps, root: CID, record: Found): Keeping {
  // In the open network, the records of pins are left over from a private one, and keep nothing.
  const pin = isAlone ? undefined : pinOf(record)
  // Content that was pinned while no peer ran has a root here before it has a record.
  if (!pin) return roots.has(root) ? 'pinned' : 'unpinned'
  if (isWanted(pin)) return 'pinned'

  return isTrash(pin) ? 'trash' : 'unpinned'
}

function troubleOf(root: CID, keeping: Exclude<Keeping, 'pinned'>): { what: string; mend: string } {
  const troubles = {
    trash: {
      what: `the pin of ${root} is in the trash, so its content will be deleted`,
      mend: `'${commands.pinRestore(`${root}`)}' keeps it`,
    },
    unpinned: {
      what: `${root} is not the root of a pin, so its content can be deleted without warning`,
      mend: `run '${commands.pinAdd(`${root}`)}', or, if it is inside a pin, set the name to PIN-CID/PATH`,
    },
    unknown: {
      what: `too few members answered to tell whether a pin keeps ${root}`,
      mend: `'${commands.doctor()}' checks that when they are back`,
    },
  }
  return troubles[keeping]
}

/** What the user should know about a name that was set to this value. */
export async function noteOnValue(deps: KeepingDeps, value: string, options: Abortable): Promise<{ note?: string }> {
  const notes: string[] = []

  const warning = await warningOn(deps, value, options)
  if (warning) notes.push(warning)

  if (deps.isAlone)
    notes.push(`this name is known only on this machine; '${commands.namePublish()}' gives others an IPNS name`)

  return notes.length > 0 ? { note: notes.join('; ') } : {}
}

/** Undefined if a pin keeps the content, or if the value is other text. */
async function warningOn(deps: KeepingDeps, value: string, options: Abortable): Promise<string | undefined> {
  const root = await rootToKeep(deps, value, options)
  if (!root) return undefined

  const keeping = await keepingOf(deps, root, options)
  if (keeping === 'pinned') return undefined

  const { what, mend } = troubleOf(root, keeping)
  return `${what}; ${mend}`
}

interface Target {
  name: string
  root: CID
}

/** The checks of `doctor`: a failed one for each name whose content no pin keeps. */
export async function nameChecks(deps: KeepingDeps, options: Abortable): Promise<CheckResult[]> {
  const { clock } = deps
  const { targets, isPartial } = await doubtfulTargets(deps, options)

  const untilMs = clock.monotonicMs() + operationTimes.nameChecksMs
  const keepings = new Map<Target, Keeping>()
  await eachOf(targets, operationLimits.nameTargetsAtOnce, async (target) => {
    options.signal?.throwIfAborted()
    if (clock.monotonicMs() < untilMs) keepings.set(target, await keepingOf(deps, target.root, options))
  })

  const failed: CheckResult[] = []
  let uncheckedCount = 0
  for (const target of targets) {
    const keeping = keepings.get(target) ?? 'unknown'
    if (keeping === 'unknown') uncheckedCount++
    if (keeping === 'unknown' || keeping === 'pinned') continue

    const { what, mend } = troubleOf(target.root, keeping)
    failed.push(failedCheck('names', `no pin keeps the content of the name '${target.name}': ${what}`, mend))
  }

  return [...shortened(failed), ...summaryOf({ hasFailed: failed.length > 0, uncheckedCount, isPartial })]
}

/** The values of all names, conflicting ones too, except those that the records on this machine show to be pinned. */
async function doubtfulTargets(deps: KeepingDeps, { signal }: Abortable) {
  const targets: Target[] = []
  let isPartial = false
  const names = untilGap(deps.names.list('', { r: 'one', partial: false, signal }), () => {
    isPartial = true
  })

  for await (const { name, value, conflicts } of names) {
    for (const text of new Set([value, ...conflicts])) {
      const root = text === null ? undefined : await rootToKeep(deps, text, { signal })
      if (root && !isSurelyPinned(deps, root)) targets.push({ name, root })
    }
  }
  return { targets, isPartial }
}

export function isSurelyPinned({ records, roots, isAlone }: KeepingDeps, root: CID): boolean {
  if (isAlone) return roots.has(root)

  const pin = pinOf(records.peek(pinKey(root)))
  return pin !== undefined && isWanted(pin)
}

function shortened(failed: CheckResult[]): CheckResult[] {
  const { namesListedMax } = operationLimits
  if (failed.length <= namesListedMax) return failed

  const rest = `no pin keeps the content of ${counted(failed.length - namesListedMax, 'more name')}`
  return [...failed.slice(0, namesListedMax), failedCheck('names', rest, 'fix those above, and check again')]
}

function summaryOf(found: { hasFailed: boolean; uncheckedCount: number; isPartial: boolean }): CheckResult[] {
  if (found.isPartial) return [passedCheck('names', 'some names were not checked, because too few members answered')]
  if (found.uncheckedCount > 0)
    return [passedCheck('names', `the pins of ${counted(found.uncheckedCount, 'name')} could not be read in time`)]

  return found.hasFailed ? [] : [passedCheck('names', 'no name points to content without a pin')]
}
