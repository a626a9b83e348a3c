// The steps of `wait` for one folder, in order: merge the other machines' heads, scan the directory, write the result,
// prove its copies and publish it. Merging and scanning are repeated only until they succeed, so later edits do not
// restart them. The other steps are polled until they are done. A head is the state that a machine has published. A
// view is a folder that is opened only temporarily for reading, and publishes nothing.

import type { Replication } from '../../../api/pins.ts'
import type { SettledFolder, WaitReason } from '../../../api/wait.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Membership } from '../../../core/ports.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { type BarrierDeps, commitPending } from '../../findings/barrier.ts'
import { waitReasonsOf } from '../findings/views.ts'
import { replicationReasons, sufficeWithSleepers } from './decide.ts'
import { diskReasons } from './disk-reasons.ts'

export class FolderWork {
  readonly folder: OpenFolder
  /** Set once a check finds no reason to wait. */
  settled: SettledFolder | undefined
  readonly #deps: BarrierDeps
  readonly #folders: Pick<AllFolders, 'requireCurrent'>
  readonly #membership: Membership
  /** Set once all heads are merged. Cleared while another machine is on its first scan. */
  #isMerged = false
  /** Set once a scan has left no change pending. Cleared by each complete merge. */
  #isScanned = false
  #filesToWriteAtLastCheck = 0

  /** `membership`: the members that can hold this folder. */
  constructor(
    deps: BarrierDeps,
    folder: OpenFolder,
    folders: Pick<AllFolders, 'requireCurrent'>,
    membership: Membership,
  ) {
    this.#deps = deps
    this.folder = folder
    this.#folders = folders
    this.#membership = membership
  }

  /** Returns the remaining reasons to wait. `onStep` is called before each step that may take long. */
  async check(signal: AbortSignal, onStep: (reason: WaitReason) => void): Promise<WaitReason[]> {
    const { folder } = this
    const { name, isPaused, isView } = folder.options
    if (folder.access === 'none') return waitReasonsOf([{ cause: 'revoked', folder: name }])
    if (isPaused) return [{ kind: 'paused' }]

    // Merge. A machine that is on its first scan may still publish its first head, so an earlier merge does not count.
    if (this.#isMerged && this.#isAnotherOnFirstScan) this.#isMerged = false
    const mergeReasons = this.#isMerged ? [] : await this.#merge(signal, onStep)

    // The next steps need the cluster to know the folder, and the other machines' state to have arrived.
    if (!isView) {
      if (!folder.isKnown) return [{ kind: 'foreign' }]
      if (!folder.arrival.isComplete) return mergeReasons.length > 0 ? mergeReasons : [{ kind: 'arriving' }]
    }

    // Scan.
    const scanReasons = this.#isScanned ? [] : await this.#scan(signal, onStep)
    if (!isView && this.#isScanned) {
      // If the scan has found a mass change, such as many deleted files, this keeps a snapshot of the state before it.
      const massChangeWatch = folder.kept.watch
      await massChangeWatch.check(signal, { isComplete: true })
    }
    const directoryReasons = scanReasons.length > 0 ? scanReasons : diskReasons(folder.disk.status(), name)

    // Write. The folder does that by itself, so only report that it is busy.
    const [firstReason] = directoryReasons
    if (firstReason?.kind === 'scanning') return [...mergeReasons, ...directoryReasons]
    if (firstReason?.kind === 'writing') return [...mergeReasons, ...(await this.#whileWriting(firstReason, signal))]

    return await this.#proveAndPublish([...mergeReasons, ...directoryReasons], { name, signal })
  }

  /** The last step. It sets `settled` if neither it nor an earlier step has found a reason to wait. */
  async #proveAndPublish(
    earlierReasons: WaitReason[],
    { name, signal }: { name: string; signal: AbortSignal },
  ): Promise<WaitReason[]> {
    const { folder } = this
    const { isView } = folder.options
    // Read the state before the first `await`: the proof and the result must both be about this state.
    const { root } = folder.state
    const { top } = folder.state.state

    const replication = await folder.replication.status({ signal })
    const reasons = [...earlierReasons, ...this.#copyReasons(replication)]
    if (!isView) await folder.publishNow(signal)
    if (reasons.length > 0) return reasons

    // Check again if the state has changed meanwhile, or while another machine is on its first scan.
    if (folder.state.root !== root || this.#isAnotherOnFirstScan) return [{ kind: 'merging' }]

    this.settled = {
      name,
      path: folder.options.path ?? null,
      cid: top?.unixfsRoot.toString() ?? null,
      files: top?.files ?? 0,
      copies: replication.copies,
    }
    return []
  }

  #copyReasons(replication: Replication): WaitReason[] {
    const { copiesWithAway, wanted } = replication
    const reasons = replicationReasons(replication, { hasHolder: this.#hasHolder })

    // Do not wait for machines that are often off, if their copies are proven already.
    const isCovered = ({ kind }: WaitReason): boolean =>
      kind === 'away' && sufficeWithSleepers(this.#membership, copiesWithAway, wanted)
    return reasons.filter((reason) => !isCovered(reason))
  }

  /** Merges the other machines' heads. Sets `#isMerged` if none is missing. */
  async #merge(signal: AbortSignal, onStep: (reason: WaitReason) => void): Promise<WaitReason[]> {
    onStep({ kind: 'merging' })
    await this.#folders.requireCurrent(this.folder, signal)
    // The folder may lag behind while this machine forwards its writes to another. Catch up with those writes.
    await this.folder.lag.end(signal)

    const { unreached, unmerged, scanning: knownScanning } = await this.folder.mergeHeads(signal)
    // Also wait for a machine that has shared the folder, but whose first list of files has not arrived.
    const scanning = knownScanning.length > 0 ? knownScanning : await this.folder.awaitedAuthors(signal)
    await this.folder.kept.snapshots.refresh({ signal })

    this.#isMerged = unreached.length + unmerged.length + scanning.length === 0
    // Scan again after a merge: changed ignore rules may no longer exclude some local files.
    if (this.#isMerged) this.#isScanned = false

    if (unreached.length > 0) return [{ kind: 'unreached', peers: unreached }]
    if (unmerged.length > 0) return [{ kind: 'unmerged', peers: unmerged }]
    return scanning.length > 0 ? [{ kind: 'scanning', peers: scanning }] : []
  }

  /** Scans the directory. Sets `#isScanned` if no change is left pending. */
  async #scan(signal: AbortSignal, onStep: (reason: WaitReason) => void): Promise<WaitReason[]> {
    const { disk } = this.folder
    onStep({ kind: 'scanning' })

    const { unscanned } = await commitPending(this.#deps, { folders: [this.folder], mounts: 'none', signal })
    const [failed] = unscanned
    if (failed && codeOf(failed.error) !== 'FOLDER_PAUSED') throw failed.error
    if (failed) return [{ kind: 'directory', why: sentenceOf(failed.error) }]

    this.#isScanned = !disk.status().pending
    return this.#isScanned ? [] : [{ kind: 'changing' }]
  }

  /**
   * Returns `lost` instead of `writing` if only lost files remain to be written. The replication status reveals the
   * loss sooner than the 30 s search for their blocks.
   */
  async #whileWriting(writing: WaitReason, signal: AbortSignal): Promise<WaitReason[]> {
    const { files = 0 } = writing
    const hasAdvanced = files !== this.#filesToWriteAtLastCheck
    this.#filesToWriteAtLastCheck = files
    if (hasAdvanced || files === 0) return [writing]

    const replication = await this.folder.replication.status({ signal })
    const isHopeless = replication.state === 'unavailable' && files <= (replication.lost?.files ?? 0)
    return isHopeless ? replicationReasons(replication, { hasHolder: true }) : [writing]
  }

  /** Whether another live machine is still on its first scan of the folder. */
  get #isAnotherOnFirstScan(): boolean {
    return this.folder.others.some(
      ({ peer, isScanning }) => isScanning && this.#membership.member(peer)?.liveness === 'alive',
    )
  }

  /** Whether any member can hold a copy. One that keeps the folder only as `files` (lean or partial) is never asked. */
  get #hasHolder(): boolean {
    const { others, state, self } = this.folder
    const machines = [...others, { peer: self, keeps: state.roots.keeps }]
    const keepsOf = new Map(machines.map(({ peer, keeps }) => [peer, keeps]))

    return this.#membership.view().members.some(({ peer, capacity }) => capacity > 0 && keepsOf.get(peer) !== 'files')
  }
}
