// Ends the pin requests that a name no longer needs after a write, whatever became of that write. Every step can be
// repeated, and may run at the same time as other writes and releases on any member.
import { CID } from 'multiformats/cid'
import type { NameInfo } from '../../../../api/names.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { obsoleteTags, tagsOfName } from '../../../../content/pins/name-tags.ts'
import type { Pins } from '../../../../content/pins/pins.ts'
import { targetsOf } from '../../../../content/records/name-targets.ts'
import type { Names } from '../../../../content/records/names.ts'
import type { NameWrite } from './jobs.ts'
import { namedPartInTheWay, type Replacing } from './named-parts.ts'
import type { Obstacle } from './retries.ts'
import {
  decide,
  isKnownToContain,
  lackOfCopies,
  nameInTheWay,
  type SuccessorDeps,
  statusIfPinned,
} from './successor.ts'

const unanswered: Obstacle = 'too few members answer for its pin'

type Ending = { isFinal: boolean; successor?: CID } | { obstacle: Obstacle }

export class NameRelease {
  readonly #deps: SuccessorDeps
  readonly #pins: Pins
  readonly #names: Names
  readonly #write: NameWrite
  readonly #options: Abortable
  /** The version that the write has made. Undefined if its outcome is unknown. */
  readonly #madeVersion: string | undefined
  readonly #keepPart: Replacing['keepPart']

  constructor(
    deps: SuccessorDeps,
    write: NameWrite,
    { madeVersion, keepPart, signal }: Pick<Replacing, 'keepPart' | 'signal'> & { madeVersion?: string | undefined },
  ) {
    const { pins, names } = deps.needOnline().components
    this.#deps = deps
    this.#pins = pins
    this.#names = names
    this.#write = write
    this.#options = { signal }
    this.#madeVersion = madeVersion
    this.#keepPart = keepPart
  }

  async run(): Promise<Obstacle | undefined> {
    const { previous, request } = this.#write
    if (await this.#hasFailedForGood()) return await this.withdraw()

    // The write's own content comes last. A later writer may have tried to release it before its request was visible.
    const cids = new Set([...previous, ...(request ? [request.cid] : [])])
    for (const cid of cids) {
      const obstacle = await this.#release(CID.parse(cid))
      if (obstacle !== undefined) return obstacle
    }
    return undefined
  }

  /** Ends the request of a write that has certainly not happened. */
  async withdraw(): Promise<Obstacle | undefined> {
    const { cid, tag } = this.#write.request!
    const root = CID.parse(cid)
    const { isPartial, hasEndedRequests } = await this.#pins.requestsOf(root, this.#options)

    // New content skips the trash. But an earlier request may have skipped it only because this one kept the content.
    const isFinal = !isPartial && !hasEndedRequests
    const hasEnded = await this.#pins.unpin(root, { ...this.#options, tag, isFinal, isAutomatic: true })
    return !hasEnded && isPartial ? unanswered : undefined
  }

  /** True if the name still has the version that the write expected, and the write can no longer take effect. */
  async #hasFailedForGood(): Promise<boolean> {
    const { name, request } = this.#write
    if (!request || this.#madeVersion !== undefined) return false

    const { version } = await this.#names.current(name, { ...this.#options, isFencing: true })
    return version === request.version
  }

  async #release(cid: CID): Promise<Obstacle | undefined> {
    const { name, request, isByKey } = this.#write

    // The order matters: a request that is read here was made before the name is read.
    const { ids, isPartial } = await this.#pins.requestsOf(cid, this.#options)
    if (isPartial) return unanswered

    const tags = tagsOfName(ids, name)
    if (tags.length === 0) return undefined

    const isFencing = !request && this.#madeVersion === undefined
    const now = await this.#names.current(name, { ...this.#options, isFencing })
    const isNamed = targetsOf(now).some((target) => target.equals(cid.toV1()))
    if (isNamed && !request && this.#isReplicaAhead(now)) return 'the voters have not received the write yet'

    const winner = now.version === this.#madeVersion ? request?.tag : undefined
    const obsolete = obsoleteTags(tags, { name, version: now.version, isNamed, winner })
    if (obsolete.length === 0) return undefined

    const ending: Ending = isNamed ? { isFinal: false } : await this.#endingOf(cid, now)
    if ('obstacle' in ending) return ending.obstacle

    // A name that was set without a pin of its own may rely on this one.
    const isKeptOtherwise = isNamed || ids.length > tags.length
    const obstacle = isKeptOtherwise ? undefined : await this.#otherNameInTheWay(cid, ending.successor)
    if (obstacle !== undefined) return obstacle

    const removal = { ...this.#options, isFinal: ending.isFinal, isAutomatic: isByKey }
    for (const tag of obsolete) await this.#pins.unpin(cid, { ...removal, tag })
    return undefined
  }

  async #otherNameInTheWay(old: CID, successor: CID | undefined): Promise<Obstacle | undefined> {
    return (
      (await nameInTheWay(this.#deps, old, { ...this.#options, except: this.#write.name })) ??
      (await namedPartInTheWay(this.#deps, { ...this.#options, old, successor, keepPart: this.#keepPart }))
    )
  }

  /** A strict read can miss a plain write that was made here while the voters were out of reach. */
  #isReplicaAhead(now: NameInfo): boolean {
    const { version } = this.#names.peek(now.name)
    return version !== 'none' && version !== now.version
  }

  /** Content that the name has left is released once its successor has its copies, or if there is none. */
  async #endingOf(cid: CID, now: NameInfo): Promise<Ending> {
    const { request, skipsTrash } = this.#write

    // A busy name may have moved on, to content whose copies are always yet to come. What this write named suffices.
    const named = request && this.#madeVersion !== undefined ? [CID.parse(request.cid)] : []
    const candidates = [...named, ...targetsOf(now)].filter((candidate) => !candidate.toV1().equals(cid.toV1()))

    for (const candidate of candidates) {
      const successor = await statusIfPinned(this.#deps, candidate, this.#options)
      const old = successor && (await statusIfPinned(this.#deps, cid, this.#options))
      if (!successor || !old) continue

      const pair = { ...this.#options, successor: candidate, old: cid }
      const isContained = !skipsTrash && (await isKnownToContain(this.#deps, pair))
      const decision = decide(this.#deps, { ...this.#write, old, successor, isContained })
      if (decision === 'wait') return { obstacle: lackOfCopies(successor) }
      return { isFinal: decision === 'end', successor: candidate }
    }
    return { isFinal: false }
  }
}
