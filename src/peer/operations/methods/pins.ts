// A peer's methods that decide which content it keeps, and that collect and verify its store.
import type { LongOptions } from '../../../api/operation.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Collected, PinInfo, PinOptions, Verified } from '../../../api/pins.ts'
import { Turns } from '../../../base/turns.ts'
import { manageOrphans } from '../../ground/pins/orphans.ts'
import type { ResolvedListener } from '../../ground/pins/pin-request.ts'
import type { KeyOptions } from '../../ground/reading/reading.ts'
import type { Rpc } from '../../kubo/rpc.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { collectGarbage } from '../gc.ts'
import { changePins } from '../pin-copies.ts'
import { pinRef } from '../pin-ref.ts'
import { peerTrash } from '../trash.ts'
import { verifyStore } from '../verify.ts'

type Deps = Pick<
  PeerParts,
  'ports' | 'state' | 'operations' | 'reading' | 'replacements' | 'thumbnails' | 'monitor' | 'nameFollows'
>

export interface PinMethods extends Pick<Peer, 'pinSet' | 'pinRemove' | 'pinRestore' | 'pinList' | 'pinOrphans'> {
  pinAdd(ref: string, options?: PinOptions & KeyOptions & ResolvedListener): Promise<PinInfo>
  gc(options?: LongOptions & { keepsRemoved?: boolean }): Promise<Collected>
  verify(options?: LongOptions): Promise<Verified>
}

/** `rpc` has the queue of pin requests, in which background pins wait. */
export function pinMethods(parts: Deps, rpc: () => Rpc): PinMethods {
  const { ports, state, operations, reading, replacements, thumbnails, monitor, nameFollows } = parts
  const { store, environment } = ports
  const { online, needMember, needFolders, pinning } = state
  const requests = () => rpc().storedRequests()
  const { pinRemove, pinRestore, pinList } = peerTrash({ operations, reading, pinning, online, requests })
  const orphanTurns = new Turns()

  return {
    pinAdd: (ref, options = {}) =>
      operations.run(options, async (signal) => {
        if (options.follow) return await nameFollows.pinAdd(ref, { ...options, signal })
        if (options.background) return await (await rpc().requests()).addBackground(ref, { ...options, signal })

        const deps = { ports, state, operations, reading }
        // `around` runs the pinning, and then ends the pin that `options.replaces` names, if any.
        return await replacements.around({ ...options, signal }, (pinOptions) => pinRef(deps, ref, pinOptions))
      }),

    pinSet: (ref, options) => changePins({ operations, reading, pinning, online }, ref, options),
    pinRemove: (ref, options = {}) => nameFollows.aroundUnpin(ref, options, (pinned) => pinRemove(pinned, options)),
    pinRestore,
    pinList,

    pinOrphans: (options = {}) =>
      operations.run(options, async (signal) => {
        const orphans = await orphanTurns.run(() => manageOrphans(needMember(), needFolders, { ...options, signal }))
        return { orphans }
      }),

    gc: (options = {}) =>
      operations.run(options, async (signal) => {
        const deps = { store, environment, thumbnails }
        const collected = await collectGarbage(deps, { ...options, signal, isRequested: true })
        if (collected.incomplete.length > 0) await pinning().damagedPins.suspect()

        return collected
      }),

    verify: (options = {}) =>
      operations.run(options, (signal) =>
        verifyStore({ store, online: online(), monitor, pinning: pinning() }, { ...options, signal }),
      ),
  }
}
