// Watches the edits that machines report from their disks, and logs which file versions each edit replaces and creates.
// A dot identifies one write, and a file's tag lists the dots of the writes that made its content.
import { keyOfDot } from '../../../folders/map/entries.ts'
import { parseTag } from '../../../folders/map/tags.ts'
import type { Dot, Vector } from '../../../folders/map/types.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import type { Edit } from '../../../folders/types.ts'
import type { Peer } from '../peer/program.ts'
import { isCurrentIn, rowOf } from './checks.ts'
import type { Moment, VersionRecord } from './record.ts'
import type { Snapshots } from './snapshots.ts'

/** What was known when a machine began to report edits, before its state applied them. */
interface ReportStart {
  moment: Moment
  vector: Vector
  /** Paths at which the folder had already replaced the version that was on this machine's disk. */
  overtakenPaths: ReadonlySet<string>
}

interface ObserverDeps {
  versions: VersionRecord
  snapshots: Snapshots
  /** The texts that users have saved. */
  textsByCid: ReadonlyMap<string, string>
  momentAt: (peer: Peer) => Moment
}

export class EditObserver {
  readonly #deps: ObserverDeps

  constructor(deps: ObserverDeps) {
    this.#deps = deps
  }

  /**
   * Called before a machine's state applies the edits from its disk. It logs which versions they replace, and returns
   * the function that the disk calls afterwards, which logs the new versions.
   */
  async beforeEdits(
    peer: Peer,
    shared: SharedState,
    edits: readonly Edit[],
  ): Promise<(tags: (string | undefined)[]) => void> {
    const { versions, momentAt } = this.#deps
    const { vector } = shared.state
    const moment = momentAt(peer)

    const overtakenPaths = new Set<string>()
    for (const { path, before: oldTag } of edits.filter(({ isSuspect }) => !isSuspect)) {
      // The edit may end any version of this path that is current in the machine's state.
      const row = await rowOf(shared, path)
      versions.changing(path, (version) => isCurrentIn(row, version), moment)

      // Editing a conflict copy replaces a version that is logged under the original path, so record a change there
      // too.
      const copies = versions.tagged(oldTag).filter((version) => version.path !== path)
      for (const copy of copies) versions.changing(copy.path, (version) => version === copy, moment)

      const wasDiskCurrent = row?.live.some(({ dot }) => isInTag(dot, oldTag))
      if (!wasDiskCurrent) overtakenPaths.add(path)
    }

    return (tags) => this.#afterEdits(peer, edits, tags, { moment, vector, overtakenPaths })
  }

  /** Records the versions that edits have created. `tags` has the new tag of each edit's file. */
  #afterEdits(peer: Peer, edits: readonly Edit[], tags: (string | undefined)[], start: ReportStart): void {
    const { versions, snapshots, textsByCid, momentAt } = this.#deps
    const atMs = writeTimeOf(start.moment, momentAt(peer))

    for (const [at, edit] of edits.entries()) {
      const { path, now: item, before: oldTag } = edit
      // Skip suspect edits, whose files are held for the user to decide. They occur here because a save looks like
      // corruption if it coincides with the program setting the file's time.
      if (edit.isSuspect) continue

      // Deleting a file that the folder has already replaced does not change the folder.
      const isVoidDeletion = !item && start.overtakenPaths.has(path)
      if (!isVoidDeletion) snapshots.reported(peer, edit)

      const [replaced] = versions.tagged(oldTag)
      if (item?.type !== 'file') continue
      const text = textsByCid.get(`${item.cid}`)
      if (!text) continue

      const version = { path, cid: item.cid, text, atMs, replaced }
      const newTag = tags[at]!
      versions.written(version, peer.name, newTag, start.vector)
    }
  }
}

function isInTag(dot: Dot, tag: string | undefined): boolean {
  if (!tag) return false
  return parseTag(tag).dots.has(keyOfDot(dot))
}

/** The time just after a write, by the machine's clock. Infinite if that clock jumped during the write. */
function writeTimeOf(before: Moment, after: Moment): number {
  const jumpMs = after.clockMs - before.clockMs - (after.realMs - before.realMs)
  return Math.abs(jumpMs) < 1 ? Math.ceil(after.clockMs) : Number.POSITIVE_INFINITY
}
