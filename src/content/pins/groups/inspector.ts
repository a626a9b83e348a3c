// The periodic check of a folder's groups (lists of blocks that are replicated as a unit). It publishes lost group
// records again, and repairs groups that no holder can fetch completely. The *keeper*, the one machine that does the
// folder's shared tasks, checks all groups. Any other machine checks those that it has appended to.

import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { ReplicatedFolder } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { type GroupPin, isTrash } from '../pin.ts'
import type { GroupState } from '../verdict.ts'
import type { LiveSet } from './live-set.ts'
import { declareMissing, isStuck } from './manifest-rewrites.ts'

export class GroupInspector {
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  /** By group key, the last manifest whose folder state (`group.subject`) is known to be merged into the local one. */
  readonly #mergedManifests = new Map<string, string>()
  /** By group key, the manifest that a holder has proven according to the last record received. */
  readonly #provenManifests = new Map<string, string>()

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
  }

  /** Call with each group record as it was received, before it is merged. */
  noteRecord(key: string, { cid, proven, pinRequests }: GroupPin): void {
    if (proven?.length && pinRequests.length > 0) this.#provenManifests.set(key, cid)
    else this.#provenManifests.delete(key)
  }

  /**
   * True if a holder has proven the group's manifest. The merged record may not show that: merging keeps only the
   * proofs common to all values of a revision, and the writer's value has none.
   */
  hasProof(key: string, { cid, proven }: GroupPin): boolean {
    return Boolean(proven?.length) || this.#provenManifests.get(key) === cid
  }

  async inspect(isKeeper: boolean, signal: AbortSignal): Promise<void> {
    const { groups, local, hooks } = this.#deps

    // A group can be left in the trash if the folder was removed and restored while this machine appended to it.
    if ([...this.#set.records.values()].some(isTrash)) await hooks.restore({ signal })
    if (isKeeper) await this.#mergeSubjects(signal)

    const isResponsible = (key: string): boolean => isKeeper || local.get(key)?.isMine === true
    const needsCheck = ([key, pin]: [string, GroupPin]): boolean => {
      if (!this.hasProof(key, pin) && isResponsible(key)) return true
      return this.#set.unrecorded.has(key)
    }
    const toCheck = new Map([...this.#set.records].filter(needsCheck))

    const states = await groups.states(toCheck, { signal })
    for (const state of states) {
      await this.#updateRecord(state, signal)
      if (isResponsible(state.key) && isStuck(state)) await declareMissing(this.#set, state.key, { signal })
    }
  }

  /** `report` is the answer of the member that coordinates the group. Without one, the group's record may be lost. */
  async #updateRecord({ key, pin, report, isBehind }: GroupState, signal: AbortSignal): Promise<void> {
    if (report && pin) {
      this.#set.note(key, pin)
      return
    }

    // The record, or its last revision, may have been lost with the members that stored it, so publish it again.
    const mustRepublish = pin && (isBehind || !pin.proven?.length)
    if (mustRepublish) {
      const published = await this.#deps.groups.publish(key, pin, { signal })
      this.#set.note(key, published)
      return
    }

    // Nothing is left to do here: either no record is known, or the group is proven and its holders publish it again.
    this.#set.unrecorded.delete(key)
  }

  /**
   * A group's record may name a folder state, its `subject`. This merges those states into the local one. It recovers a
   * change whose author was lost after adding its blocks to the groups, but before announcing the new state.
   */
  async #mergeSubjects(signal: AbortSignal): Promise<void> {
    // Group records are not signed by a writer, so a private folder does not trust their subjects.
    if (this.#set.isSealed) return

    const { log } = this.#deps
    const shared = this.#folder.state
    for (const [key, { cid, group }] of [...this.#set.records]) {
      if (!group.subject || this.#mergedManifests.get(key) === cid) continue

      const basis = await this.#set.basisOf(CID.parse(cid), { signal }).catch(logged(log, 'read a manifest', signal))
      const subject = CID.parse(group.subject)
      if (!basis) continue

      try {
        // The manifest's `basis` identifies the folder state for which blocks were last appended.
        const isMerged = this.#deps.hooks.includes(shared.state, basis)
        if (!isMerged) {
          const { absent } = await this.#deps.groups.probe([subject], { signal })
          if (absent.length > 0) continue

          await shared.join(subject, { signal })
        }
        this.#mergedManifests.set(key, cid)
      } catch (error) {
        signal.throwIfAborted()
        log.debug(`the state ${subject} of ${key} is unavailable: ${sentenceOf(error)}`)
      }
    }
  }
}
