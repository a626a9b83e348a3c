// Keeps and releases the versions of follows. Each follow holds a version under a root of its own, which is set before
// the version is pinned and released after it is unpinned, so the roots also list what a crash has left to release.
// The pin is of the kind that names make: ending it leaves a pin alone that the user has made.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Turns } from '../../../base/turns.ts'
import { followTagOf } from '../../../content/pins/name-tags.ts'
import { tagOf } from '../../../content/pins/pin.ts'
import { sha256Text } from '../../../core/block.ts'
import { removeLocalRoot, rootsIn } from '../../ground/pins/local-pins.ts'
import { keepParents, type PathTarget } from '../../ground/pins/pinned-path.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import { pinContent } from '../../ground/pins/pins.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import type { UnpinRequest } from '../../ground/pins/pinset-types.ts'
import { namedPartInTheWay } from '../../ground/pins/replace/named-parts.ts'
import { decide, nameInTheWay, type SuccessorDeps, statusIfPinned } from '../../ground/pins/replace/successor.ts'
import type { NameFollow } from './row.ts'
import { StoredVersion } from './stored-version.ts'

interface KeptVersionsDeps extends SuccessorDeps {
  follows: () => NameFollow[]
}

export interface Ending extends Abortable {
  /** The follow's pins end with it. Other pins of the same content stay. */
  unpins?: boolean | undefined
  /** Skips the trash. */
  now?: boolean | undefined
}

type Removal = Pick<UnpinRequest, 'isReplaced'>

const prefixOf = ({ id }: NameFollow): string => `follow/${id}/`
const rootNameOf = (follow: NameFollow, cid: CID): string =>
  prefixOf(follow) + sha256Text(`${cid.toV1()}`, 'hex').slice(0, 32)

export class KeptVersions {
  readonly #deps: KeptVersionsDeps
  /** Outside a cluster, all follows of a version share one pin. */
  readonly #turns = new Turns()

  constructor(deps: KeptVersionsDeps) {
    this.#deps = deps
  }

  /** Its blocks must be leased, or be part of a version that is held. Throws STORE_FULL. */
  hold(follow: NameFollow, cid: CID, options: Abortable): Promise<void> {
    const { quota, pins } = this.#deps.store
    return this.#turns.run(() => quota.admit(cid, options, () => pins.keep(rootNameOf(follow, cid), cid)))
  }

  /** For a version that is held. */
  async pin(follow: NameFollow, { cid, parents }: PathTarget, { signal }: Abortable): Promise<PinInfo> {
    const { copies, label, ref, id } = follow
    const pinning = this.#deps.pinning()
    const keepsPath = parents.length > 0 && pinning.components?.isAlone === true

    // The paths to a part end with its pin, and would pile up while only the rest of the author's content changes.
    if (keepsPath && cid.equals(follow.current?.cid))
      await this.#turns.run(() => this.#unpinLocally(follow, cid, { isReplaced: true }))

    const info = await pinContent(pinning, cid, { copies, label, defaultLabel: ref }, { tag: followTagOf(id), signal })
    if (keepsPath) await keepParents(pinning, { cid, parents }, { signal })
    return info
  }

  /** False if the follow's pin has been removed, as by `pin rm` on any member. */
  async isPinned(follow: NameFollow, cid: CID, options: Abortable): Promise<boolean> {
    const pinning = this.#deps.pinning()
    const requests = await clusterPins(pinning)?.requestsOf(cid, options)
    if (!requests) return rootsIn(pinning).has(cid) && !pinning.store.pins.get(cid)?.isForRequests

    return requests.isPartial || requests.ids.some((id) => tagOf({ id }) === followTagOf(follow.id))
  }

  /** Releases a version that the follow has not accepted, or has no room for. */
  async discard(follow: NameFollow, cid: CID): Promise<void> {
    const isInUse = [follow.current?.cid, ...follow.bases].some((used) => used?.toV1().equals(cid.toV1()))
    if (!isInUse) await this.#release(follow, cid, {})
  }

  /** Releases the versions that the current one has replaced, unless something still needs them. */
  async releaseEarlier(follow: NameFollow, options: Abortable): Promise<void> {
    const { store } = this.#deps
    const inUse = [follow.current?.cid, ...follow.bases].flatMap((cid) => (cid ? [rootNameOf(follow, cid)] : []))

    for (const name of store.pins.names(prefixOf(follow))) {
      const cid = store.pins.kept(name)!
      if (inUse.includes(name) || (await this.#isNeeded(follow, cid, options))) continue

      const current = await StoredVersion.of(store, follow.current?.cid, options)
      const earlier = await StoredVersion.of(store, cid, options)
      await store.spareReleased(cid, earlier.bytes(current))
      await this.#release(follow, cid, { ...options, isReplaced: true })
    }
  }

  /** A pinned version that is still held becomes an ordinary pin; with `unpins`, only if a name points to it. */
  async end(follow: NameFollow, { unpins, now, ...options }: Ending): Promise<void> {
    const { store } = this.#deps
    await this.releaseEarlier(follow, options)

    for (const name of store.pins.names(prefixOf(follow))) {
      const cid = store.pins.kept(name)!
      const { ids, isKeptByName } = await pinsetOf(this.#deps.pinning()).requestsOf(cid, options)
      const request = { copies: follow.copies, defaultLabel: follow.ref }
      const isOnlyPin = follow.isPinned && isKeptByName && ids.length === 0
      const stays = isOnlyPin && (!unpins || (await nameInTheWay(this.#deps, cid, options)) !== undefined)
      if (stays) await pinContent(this.#deps.pinning(), cid, request, options)

      await this.#release(follow, cid, { ...options, now: now && isOnlyPin && !stays })
    }
  }

  /** Undefined if nobody has pinned the content. */
  statusOf(cid: CID, options: Abortable): Promise<PinInfo | undefined> {
    return statusIfPinned(this.#deps, cid, options)
  }

  /** True while a name points to a pinned version, or the current one lacks its copies. */
  async #isNeeded({ isPinned, current }: NameFollow, cid: CID, options: Abortable): Promise<boolean> {
    const old = isPinned && current ? await statusIfPinned(this.#deps, cid, options) : undefined
    if (!old?.forNames || !current) return false

    const successor = await statusIfPinned(this.#deps, current.cid, options)
    const facts = { old, isContained: false, isOffloaded: false, isByKey: false }
    if (!successor || decide(this.#deps, { ...facts, successor }) === 'wait') return true

    if ((await nameInTheWay(this.#deps, cid, options)) !== undefined) return true
    return (await namedPartInTheWay(this.#deps, { ...options, old: cid, successor: current.cid })) !== undefined
  }

  async #release(follow: NameFollow, cid: CID, { now = false, isReplaced, signal }: Ending & Removal): Promise<void> {
    const pins = clusterPins(this.#deps.pinning())
    // An automatic removal would leave every version in the holders' custody, where a stranger could fill their disks.
    if (follow.isPinned) await pins?.unpin(cid, { tag: followTagOf(follow.id), isFinal: now, signal })

    await this.#turns.run(async () => {
      if (follow.isPinned && !pins) await this.#unpinLocally(follow, cid, { isReplaced })
      await this.#deps.store.pins.release([rootNameOf(follow, cid)], { kind: 'withdrawn' })
    })
  }

  /** Must run in a turn. */
  async #unpinLocally(follow: NameFollow, cid: CID, removal: Removal): Promise<void> {
    const { store, follows, pinning } = this.#deps
    const others = follows().filter(({ id, isPinned }) => id !== follow.id && isPinned)
    const isShared = others.some((other) => store.pins.kept(rootNameOf(other, cid)))

    if (!isShared && store.pins.get(cid)?.isForNames)
      await removeLocalRoot(pinning(), cid, { ...removal, isForNames: true })
  }
}
