// The trash: removed pins and removed folders, shown in one list and restored by one command. The pins that keep the
// states of a removed folder belong to its entry, and are not listed separately.

import { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { OptionsOf } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import type { PinInfo, pinOperations } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { parseCid } from '../../core/cid.ts'
import { acceptPartial, Inconclusive, untilGap } from '../../core/inconclusive.ts'
import { knownOutdated } from '../../core/release.ts'
import { timeOf } from '../../core/units.ts'
import { ambiguousName, typedIdOf } from '../../folders/registry/namesakes.ts'
import type { Ended as RemovedFolder } from '../../folders/registry/records.ts'
import { restorableMs } from '../../folders/registry/trash.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Operations } from '../ground/in-flight.ts'
import { requireUnnamed } from '../ground/names/names.ts'
import { declaredSize } from '../ground/pins/declared-size.ts'
import { unpinnedInfo } from '../ground/pins/pin-info.ts'
import { pinMeantBy } from '../ground/pins/pin-of-ref.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../ground/pins/pinset.ts'
import { rootOf } from '../ground/reading/content.ts'
import type { KeyOptions, Reading } from '../ground/reading/reading.ts'
import type { PinRequests } from '../kubo/pin-requests.ts'
import type { Online } from '../node/online.ts'

export interface PinsetDeps {
  operations: Operations
  reading: Reading
  pinning: () => PinningDeps
  online: () => Online | undefined
}

interface TrashDeps extends PinsetDeps {
  /** Has the unfinished pins; undefined if there can be none. */
  requests: () => Promise<Pick<PinRequests, 'unfinished' | 'cancel'> | undefined>
}

type Options<Name extends keyof typeof pinOperations> = OptionsOf<(typeof pinOperations)[Name]> & KeyOptions

/** A caller with an access key (`isByKey`) can neither see nor restore removed folders. */
export function peerTrash(deps: TrashDeps): Pick<Peer, 'pinRemove' | 'pinList' | 'pinRestore'> {
  return {
    pinRemove: (ref, options = {}) => removePin(deps, ref, options),
    pinList: (options = {}) => listPinsAndFolders(deps, options),
    pinRestore: (ref, options = {}) => restore(deps, ref, options),
  }
}

/** An unfinished pin is looked for first, because its REF may be one that cannot be resolved. */
function removePin(deps: TrashDeps, ref: string, options: Options<'pinRemove'>): Promise<PinInfo> {
  return deps.operations.run(options, async (signal) => {
    const [canceled] = (await (await deps.requests())?.cancel(ref)) ?? []
    if (!canceled) return await unpin(deps, ref, { ...options, signal })

    const info = { ...unpinnedInfo(canceled.cid), ref: canceled.ref, final: true }
    const cid = parseCid(canceled.cid)
    if (!cid || !(await isPinned(deps, cid, signal))) return info

    // A pin that the last attempt has made ends too. Any other may be the only copy, and needs a command of its own.
    const addedMs = deps.pinning().store.pins.get(cid)?.addedMs ?? 0
    const isOfLastAttempt = canceled.state === 'fetching' && addedMs >= Date.parse(canceled.since!)
    if (isOfLastAttempt) return await unpin(deps, canceled.cid, { ...options, signal })

    return { ...info, note: `the content also has a finished pin; '${commands.pinRm(canceled.cid)}' removes that` }
  })
}

async function isPinned({ pinning }: TrashDeps, cid: CID, signal: AbortSignal): Promise<boolean> {
  try {
    await pinsetOf(pinning()).status(cid, { signal })
    return true
  } catch (error) {
    if (codeOf(error) === 'NOT_PINNED') return false
    throw error
  }
}

/** The CID of the pin that a command which ends or changes one means. `reason` is the name of that command. */
export function pinNamed(
  { reading, pinning }: PinsetDeps,
  ref: string,
  reason: string,
  options: Abortable & KeyOptions,
): Promise<CID> {
  const resolve = (text: string) =>
    reading.run(text, reason, options, async (content, resolved, signal) => ({
      cid: await rootOf(content, resolved, signal),
      ipnsNames: resolved.ipnsNames,
    }))

  return pinMeantBy(pinning(), ref, { resolve, signal: options.signal })
}

async function unpin(deps: TrashDeps, ref: string, { now, force, ...options }: Options<'pinRemove'>): Promise<PinInfo> {
  const { signal } = options
  const cid = await pinNamed(deps, ref, 'pin rm', options)

  const components = deps.online()?.components
  if (!force && components) await requireUnnamed(components, cid, { signal })
  await options.deployment?.beforeUnpin(cid)

  // An unpin by an access key counts as automatic, so that it does not end the holders' retention period.
  const isAutomatic = options.isByKey === true
  const unpinned = await pinsetOf(deps.pinning()).unpin(cid, { now, isAutomatic, signal })

  const isPostponed = components !== undefined && knownOutdated(components.circles.readable.membership).length > 0
  return isPostponed ? { ...unpinned, postponed: true } : unpinned
}

/** If too few members answer, this yields what was found and then throws, unless `partial` is set. */
function listPinsAndFolders(
  { operations, pinning, online, requests }: TrashDeps,
  { removed, partial, ...options }: Options<'pinList'>,
): AsyncGenerator<PinInfo> {
  return operations.stream(options, async function* (signal) {
    const folderListing = removed ? await folderTrash(online())?.list({ signal }) : undefined
    const folders = acceptPartial(folderListing) ?? []
    let incompleteError: unknown = folderListing instanceof Inconclusive ? folderListing.error : undefined

    if (!options.isByKey) {
      for (const folder of folders) yield { ...asPin(folder), expires: timeOf(folder.atMs + restorableMs(folder)) }
    }

    // These come first, so that a pin that finishes meanwhile is not missed.
    if (!removed) yield* (await requests())?.unfinished() ?? []

    const { store } = pinning()
    const folderStates = new Set(folders.flatMap(({ states }) => states))
    const pins = untilGap(pinsetOf(pinning()).list({ removed, signal }), (error) => {
      incompleteError = error
    })
    for await (const pin of pins) {
      if (folderStates.has(pin.cid)) continue

      const isLocal = !removed && pin.size === null
      yield isLocal ? { ...pin, size: await declaredSize(store, CID.parse(pin.cid), { signal }) } : pin
    }

    if (incompleteError && !partial) throw incompleteError
  })
}

/** Restores the removed folder that `ref` names, or else the removed pin. */
function restore(
  { operations, reading, pinning, online }: TrashDeps,
  ref: string,
  options: Options<'pinRestore'>,
): Promise<PinInfo> {
  return operations.run(options, async (signal) => {
    const trash = options.isByKey ? undefined : folderTrash(online())
    const folders = acceptPartial(await trash?.list({ signal })) ?? []
    const folder = folderMeant(folders, ref)

    if (trash && folder) {
      await trash.restore(folder, { signal })
      const note = `the folder is back with its versions; open it on each machine: ${commands.folderOpen(folder.name, 'PATH')}`
      return { ...asPin(folder), note }
    }

    return await reading.run(ref, 'pin restore', { ...options, signal }, async (content, resolved) =>
      pinsetOf(pinning()).restore(await rootOf(content, resolved, signal), { signal }),
    )
  })
}

/** Undefined unless this machine is online and a member. */
function folderTrash(online: Online | undefined) {
  return online?.components.members.standing === 'member' ? online.folders?.ended : undefined
}

/**
 * Finds a removed folder; the latest if several had the name. Throws FOLDER_EXISTS if both a private and a plain folder
 * had it.
 */
function folderMeant(all: readonly RemovedFolder[], ref: string): RemovedFolder | undefined {
  const named = all.filter(({ name }) => name === ref.normalize('NFC'))

  const namesakes = named.map(({ ids }) => ({ id: ids[0]! }))
  const kinds = new Set(namesakes.map(({ id }) => isPrivateId(id)))
  if (kinds.size > 1) throw ambiguousName(ref, namesakes)

  const hasIdOrState = ({ ids, states }: RemovedFolder): boolean =>
    ids.map(typedIdOf).includes(ref) || states.includes(ref)
  return named[0] ?? all.find(hasIdOrState)
}

function asPin({ name, states }: RemovedFolder): PinInfo {
  return { ...unpinnedInfo(states[0]!), label: name }
}
