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

/** For a caller with an access key, the trash has no folders, and unpinning releases no custody. */
export function peerTrash({
  operations,
  reading,
  pinning,
  online,
}: TrashDeps): Pick<Peer, 'pinRemove' | 'pinList' | 'pinRestore'> {
  const folders = () => (online()?.components.members.standing === 'member' ? online()?.folders?.ended : undefined)
  return {
    pinRemove: (ref, { now, force, ...options }: Options<'pinRemove'> = {}) =>
      reading.run(ref, 'pin rm', options, async (content, resolved, signal) => {
        const cid = await rootOf(content, resolved, signal)
        const components = online()?.components
        if (!force && components) await requireUnnamed(components, cid, { signal })
        return await unpinContent(pinning(), cid, { now, isAutomatic: options.isByKey === true, signal })
      }),
    pinList: ({ removed, partial, ...options }: Options<'pinList'> = {}) =>
      operations.stream(options, async function* (signal) {
        const endings = (removed && (await folders()?.list({ signal }))) || []
        const ended = acceptPartial(endings)
        if (!options.isByKey)
          for (const one of ended) yield { ...asPin(one), expires: timeOf(one.atMs + restorableMs(one)) }
        const states = new Set(ended.flatMap(({ states }) => states))
        const gaps: unknown[] = endings instanceof Inconclusive ? [endings.error] : []
        const pins = untilGap(listPins(pinning(), { removed, signal }), (gap) => gaps.push(gap))
        for await (const pin of pins) if (!states.has(pin.cid)) yield pin
        if (gaps.length > 0 && !partial) throw gaps.at(-1)
      }),
    pinRestore: (ref, options: Options<'pinRestore'> = {}) =>
      operations.run(options, async (signal) => {
        const trash = options.isByKey ? undefined : folders()
        const ended = folderMeant(acceptPartial(await trash?.list({ signal })) ?? [], ref)
        if (!trash || !ended)
          return await reading.run(ref, 'pin restore', { ...options, signal }, async (content, resolved) =>
            restorePin(pinning(), await rootOf(content, resolved, signal), { signal }),
          )
        await trash.restore(ended, { signal })
        const note = `the folder is back with its versions; open it on each machine: ${commands.folderOpen(ended.name, 'PATH')}`
        return { ...asPin(ended), note }
      }),
  }
}

/**
 * Finds a removed folder; the latest if several had the name. Throws FOLDER_EXISTS if both a private and a plain folder
 * had it.
 */
function folderMeant(all: readonly Ended[], ref: string): Ended | undefined {
  const named = all.filter(({ name }) => name === ref.normalize('NFC'))
  const namesakes = named.map(({ ids }) => ({ id: ids[0]! }))
  if (new Set(namesakes.map(({ id }) => isPrivateId(id))).size > 1) throw ambiguousName(ref, namesakes)
  return named[0] ?? all.find(({ ids, states }) => [...ids.map(typedIdOf), ...states].includes(ref))
}

function asPin({ name, states }: Ended): PinInfo {
  return { ...unpinnedInfo(states[0]!), label: name }
}
