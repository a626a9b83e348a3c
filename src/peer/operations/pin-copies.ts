// `pin set`: changes the copies of some or all existing pins, or the label of one. Every pin is looked up before the
// first is changed.

import { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { OptionsOf } from '../../api/operation.ts'
import type { PinInfo, PinsSet, pinOperations } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { advise } from '../../base/suggestions.ts'
import { requireRight } from '../../core/rights.ts'
import { counted } from '../../core/units.ts'
import { requireValidLabel, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { clusterPins, holdersPossible } from '../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../ground/pins/pinset.ts'
import type { KeyOptions } from '../ground/reading/reading.ts'
import { NodeError } from '../home/errors.ts'
import { requireMember } from '../node/membership.ts'
import { type PinsetDeps, pinNamed } from './trash.ts'

/** Enough writes to share their flushes, and few enough to leave room for other requests. */
const writesAtOnce = 8

type Options = OptionsOf<typeof pinOperations.pinSet> & KeyOptions

export function changePins(
  deps: PinsetDeps,
  given: string | string[] | undefined,
  options: Options = {},
): Promise<PinsSet> {
  const { copies, label, all = false } = options

  return deps.operations.run(options, async (signal) => {
    const refs = [given ?? []].flat()
    requireOneSelection(refs, { all })
    if (label !== undefined) return await setLabel(deps, refs, { ...options, label, signal })
    if (copies !== undefined) return await setCopies(deps, refs, { ...options, copies, signal })

    throw new NodeError(
      'REQUEST_INVALID',
      advise`give the number of copies with ${option('copies')}, or a ${option('label')}`,
    )
  })
}

async function setLabel(
  deps: PinsetDeps,
  refs: readonly string[],
  { label, copies, ...options }: Options & { label: string; signal: AbortSignal },
): Promise<PinsSet> {
  if (refs.length !== 1) throw new NodeError('REQUEST_INVALID', 'a label can be given to only one pin at a time')
  if (label.trim() === '') throw new NodeError('REQUEST_INVALID', 'a label cannot be empty')
  requireValidLabel(label)

  const [pin] = await pinsNamed(deps, refs, options)
  const { cid, copies: before } = pin!
  const unchanged = { pins: [{ cid, before, copies: before }], notes: [] }
  const result = copies === undefined ? unchanged : await setCopies(deps, [cid], { ...options, copies })

  await pinsetOf(deps.pinning()).setLabel(CID.parse(cid), label, options)
  return result
}

async function setCopies(
  deps: PinsetDeps,
  refs: readonly string[],
  { copies, all = false, lower = false, signal, ...options }: Options & { copies: number; signal: AbortSignal },
): Promise<PinsSet> {
  requireValidPinRequest(deps.pinning(), { copies })

  const { pins, ledger, members } = requireMember(deps.online()!.components)
  const chosen = all ? await everyPin(deps, signal) : await pinsNamed(deps, refs, { ...options, signal })

  const loweredCount = chosen.filter((pin) => pin.copies > copies).length
  if (loweredCount > 0) {
    if (options.isByKey)
      throw new NodeError('ACCESS_DENIED', 'an access key cannot lower the copies of a pin; an admin can')
    requireRight(ledger, members.self, 'lowerCopies')
    if (!lower) throw unconfirmed(loweredCount, copies)
  }

  // Each result gets the number of copies that its pin has afterwards, or 0 if the pin was removed meanwhile.
  const results = chosen.map(({ cid, copies: before }) => ({ cid, before, copies }))
  await eachOf(results, writesAtOnce, async (result) => {
    result.copies = (await pins.setCopies(CID.parse(result.cid), { copies, mayLower: lower, signal })) ?? 0
  })

  return { pins: results, notes: notesOf(deps, results, { copies, all }) }
}

function requireOneSelection(refs: readonly string[], { all }: { all: boolean }): void {
  const hasRefs = refs.length > 0
  const isBothOrNeither = all === hasRefs
  if (isBothOrNeither) throw new NodeError('REQUEST_INVALID', advise`either name the pins, or give ${option('all')}`)
}

type Chosen = Pick<PinInfo, 'cid' | 'copies'>

/** A member's pin that is not recorded yet, which has a null size, is about to get the default number of copies. */
function chosenOf({ pinning }: PinsetDeps, { cid, copies, size }: PinInfo): Chosen {
  const isUnrecorded = size === null && clusterPins(pinning()) !== undefined
  return { cid, copies: isUnrecorded ? pinning().copies : copies }
}

/** Only the pins of folders have `open`. */
const isOfFolder = ({ open }: PinInfo): boolean => open !== undefined

async function everyPin(deps: PinsetDeps, signal: AbortSignal): Promise<Chosen[]> {
  const chosen: Chosen[] = []
  for await (const pin of pinsetOf(deps.pinning()).list({ signal })) {
    if (!isOfFolder(pin)) chosen.push(chosenOf(deps, pin))
  }

  return chosen
}

async function pinsNamed(
  deps: PinsetDeps,
  refs: readonly string[],
  options: Abortable & KeyOptions,
): Promise<Chosen[]> {
  const chosen = new Map<string, Chosen>()
  for (const ref of refs) {
    const finding = pinNamed(deps, ref, 'pin set', options).then((cid) => pinsetOf(deps.pinning()).status(cid, options))
    const pin = await finding.catch((error: unknown) => {
      const [firstSegment] = ref.split('/')
      const isInFolder = codeOf(error) === 'NOT_PINNED' && deps.online()?.folders?.plain.get(firstSegment!)
      throw isInFolder ? folderRefusal(ref) : error
    })
    if (isOfFolder(pin)) throw folderRefusal(ref)

    chosen.set(pin.cid, chosenOf(deps, pin))
  }

  return [...chosen.values()]
}

function folderRefusal(ref: string): NodeError {
  return new NodeError('REQUEST_INVALID', `${ref} belongs to a folder, whose copies follow the setting 'copies'`)
}

function unconfirmed(pinCount: number, copies: number): NodeError {
  const effect = `this lowers ${counted(pinCount, 'pin')} to ${counted(copies, 'copy', 'copies')} and releases the others`

  return new NodeError('CONFIRMATION_NEEDED', advise`${effect}; confirm that with ${option('lower', '--yes')}`)
}

function notesOf(
  { pinning, online }: PinsetDeps,
  results: PinsSet['pins'],
  { copies, all }: { copies: number; all: boolean },
): string[] {
  const notes: string[] = []

  const missedCount = results.filter((result) => result.copies !== copies).length
  if (missedCount > 0)
    notes.push(`${counted(missedCount, 'pin was', 'pins were')} changed or removed meanwhile, and not set`)

  const possibleHolders = holdersPossible(pinning(), undefined)
  if (copies > possibleHolders)
    notes.push(`only ${counted(possibleHolders, 'member')} can hold a copy; more are made as others join`)

  if (results.some(({ before }) => before > copies)) {
    notes.push('surplus copies are released once the others are proven; a machine that made a pin keeps its own copy')
    if (online()?.components.circles.readable.rights.isRestricted)
      notes.push('the cluster has non-admins, so the released copies stay in custody for 7 days')
  }

  if (all && copies !== pinning().copies) notes.push(`folders and new pins follow '${commands.configCopies()}'`)

  return notes
}
