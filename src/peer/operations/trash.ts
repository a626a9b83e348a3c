// The trash: removed pins and removed folders, shown in one list and restored by one command. The pins that keep the
// states of a removed folder belong to its entry, and are not listed separately.

import * as commands from '../../advice/commands.ts'
import type { OptionsOf } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import type { PinInfo, pinOperations } from '../../api/pins.ts'
import { acceptPartial, Inconclusive, untilGap } from '../../core/inconclusive.ts'
import { timeOf } from '../../core/units.ts'
import { ambiguousName, typedIdOf } from '../../folders/registry/namesakes.ts'
import type { Ended } from '../../folders/registry/records.ts'
import { restorableMs } from '../../folders/registry/trash.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Online } from '../node/online.ts'
import { rootOf } from './content.ts'
import type { Operations } from './in-flight.ts'
import { requireUnnamed } from './names.ts'
import { listPins, type PinningDeps, restorePin, unpinContent, unpinnedInfo } from './pins.ts'
import type { KeyOptions, Reading } from './reading.ts'

export interface TrashDeps {
  operations: Operations
  reading: Reading
  pinning: () => PinningDeps
  online: () => Online | undefined
}

type Options<Name extends keyof typeof pinOperations> = OptionsOf<(typeof pinOperations)[Name]> & KeyOptions

/** A caller with an access key sees no folders in the trash. Its unpinning does not end a holder's retention period. */
export function peerTrash(deps: TrashDeps): Pick<Peer, 'pinRemove' | 'pinList' | 'pinRestore'> {
  return {
    pinRemove: (ref, options = {}) => removePin(deps, ref, options),
    pinList: (options = {}) => listPinsAndFolders(deps, options),
    pinRestore: (ref, options = {}) => restore(deps, ref, options),
  }
}

function removePin(
  { reading, pinning, online }: TrashDeps,
  ref: string,
  { now, force, ...options }: Options<'pinRemove'>,
): Promise<PinInfo> {
  return reading.run(ref, 'pin rm', options, async (content, resolved, signal) => {
    const cid = await rootOf(content, resolved, signal)

    const components = online()?.components
    if (!force && components) await requireUnnamed(components, cid, { signal })

    return await unpinContent(pinning(), cid, { now, isAutomatic: options.isByKey === true, signal })
  })
}

function listPinsAndFolders(
  { operations, pinning, online }: TrashDeps,
  { removed, partial, ...options }: Options<'pinList'>,
): AsyncGenerator<PinInfo> {
  return operations.stream(options, async function* (signal) {
    const folderListing = removed ? await removedFolders(online())?.list({ signal }) : undefined
    const folders = acceptPartial(folderListing) ?? []
    if (!options.isByKey) {
      for (const folder of folders) yield { ...asPin(folder), expires: timeOf(folder.atMs + restorableMs(folder)) }
    }

    const folderStates = new Set(folders.flatMap(({ states }) => states))
    const listingErrors: unknown[] = folderListing instanceof Inconclusive ? [folderListing.error] : []
    const pins = untilGap(listPins(pinning(), { removed, signal }), (gap) => listingErrors.push(gap))
    for await (const pin of pins) {
      if (!folderStates.has(pin.cid)) yield pin
    }

    if (listingErrors.length > 0 && !partial) throw listingErrors.at(-1)
  })
}

/** Restores the removed folder that `ref` names, or else the removed pin. */
function restore(
  { operations, reading, pinning, online }: TrashDeps,
  ref: string,
  options: Options<'pinRestore'>,
): Promise<PinInfo> {
  return operations.run(options, async (signal) => {
    const trash = options.isByKey ? undefined : removedFolders(online())
    const folders = acceptPartial(await trash?.list({ signal })) ?? []
    const folder = folderMeant(folders, ref)

    if (trash && folder) {
      await trash.restore(folder, { signal })
      const note = `the folder is back with its versions; open it on each machine: ${commands.folderOpen(folder.name, 'PATH')}`
      return { ...asPin(folder), note }
    }

    return await reading.run(ref, 'pin restore', { ...options, signal }, async (content, resolved) =>
      restorePin(pinning(), await rootOf(content, resolved, signal), { signal }),
    )
  })
}

function removedFolders(online: Online | undefined) {
  return online?.components.members.standing === 'member' ? online.folders?.ended : undefined
}

/**
 * Finds a removed folder; the latest if several had the name. Throws FOLDER_EXISTS if both a private and a plain folder
 * had it.
 */
function folderMeant(all: readonly Ended[], ref: string): Ended | undefined {
  const named = all.filter(({ name }) => name === ref.normalize('NFC'))

  const namesakes = named.map(({ ids }) => ({ id: ids[0]! }))
  const kinds = new Set(namesakes.map(({ id }) => isPrivateId(id)))
  if (kinds.size > 1) throw ambiguousName(ref, namesakes)

  const hasIdOrState = ({ ids, states }: Ended): boolean => ids.map(typedIdOf).includes(ref) || states.includes(ref)
  return named[0] ?? all.find(hasIdOrState)
}

function asPin({ name, states }: Ended): PinInfo {
  return { ...unpinnedInfo(states[0]!), label: name }
}
