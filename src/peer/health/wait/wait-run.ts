// One call of `wait`. It waits for the members, and then for one folder or for all folders and pins. Each of these is
// a check (checks.ts). If any check was blocked, the run fails at its end.
import { isAbsolute } from 'node:path'
import type { Settled, SettledFolder, WaitOptions, WaitReason } from '../../../api/wait.ts'
import { abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { commitPending } from '../../findings/barrier.ts'
import { unopenedFindings } from '../../findings/unshared.ts'
import { typedFolderName } from '../../ground/folders/arguments.ts'
import { refuseOnStorage } from '../../ground/role-guard.ts'
import type { Online } from '../../node/online.ts'
import { waitReasonsOf } from '../findings/views.ts'
import { type Check, Checks, unsettled } from './checks.ts'
import type { WaitDeps } from './deps.ts'
import { FolderWork } from './folder.ts'
import { memberReasons, recordReasons, votingReasons } from './members.ts'
import { backgroundReasons, holdingReasons, PinWork } from './pins.ts'

export class WaitRun {
  readonly #deps: WaitDeps
  readonly #online: Online
  readonly #signal: AbortSignal
  readonly #checks: Checks

  constructor(deps: WaitDeps, signal: AbortSignal, onProgress: WaitOptions['onProgress']) {
    this.#deps = deps
    this.#online = deps.needOnline()
    this.#signal = signal
    this.#checks = new Checks(deps, this.#online, signal, onProgress)
  }

  get reasons(): WaitReason[] {
    return this.#checks.reasons
  }

  async run(name: string | undefined): Promise<Settled> {
    const sinceMs = this.#deps.clock.monotonicMs()
    await this.#checks.poll(() => memberReasons(this.#deps, this.#online, { sinceMs, signal: this.#signal }))
    await this.#checks.poll(() => votingReasons(this.#online, this.#signal))
    if (!this.#checks.isAnyBlocked) await this.#checks.poll(() => recordReasons(this.#online))

    const settled =
      name === undefined ? await this.#awaitEverything() : { folders: await this.#awaitNamed(name), pins: 0 }
    if (this.#checks.isAnyBlocked) throw unsettled('cannot finish', this.reasons)

    return settled
  }

  async #awaitEverything(): Promise<Settled> {
    const { components, folders } = this.#online
    const isStorage = components.ledger.roleOf(components.members.self) === 'storage'

    // Apply the latest grants first, so that newly granted private folders are open.
    await folders?.private.current()
    await this.#flushMounts()
    await this.#awaitUnopenedFolders()

    const openFolders = (folders?.all() ?? []).filter(needsWaiting)
    const pins = new PinWork(this.#deps.pinning(), components.pins)
    const foldersDone = Promise.all(openFolders.map((folder) => this.#awaitFolder(folder)))
    const pinsDone = isStorage ? undefined : this.#awaitPins(pins)
    const [settled] = await Promise.all([foldersDone, pinsDone])

    // Run this only if nothing else is blocked, because it would repeat the reasons of the pins.
    if (!this.#checks.isAnyBlocked) await this.#awaitOtherContent(openFolders, { isStorage })

    return { folders: settled.flat(), pins: pins.count }
  }

  /** Background pins come first, so that the copies of those that finish are checked too. */
  async #awaitPins(pins: PinWork): Promise<void> {
    await this.#checks.poll(() => backgroundReasons(this.#deps))
    await this.#checks.poll(() => pins.check(this.#signal))
  }

  /** Waits for the copies of the content besides the open folders, both plain and encrypted. */
  async #awaitOtherContent(openFolders: readonly OpenFolder[], { isStorage }: { isStorage: boolean }): Promise<void> {
    const { components } = this.#online
    const except = openFolders.flatMap(({ ids }) => ids)

    // A storage machine keeps no plain content. The *vault* has the encrypted content. It exists only
    // once the *ledger*, the history of roles and private folders, has entries.
    const pools = isStorage ? [] : [components.pins]
    if (!components.ledger.isEmpty) {
      const vault = await components.openVault()
      pools.push(vault.pins)
    }

    const cluster = { except, membership: components.members, copies: this.#deps.pinning().copies }
    await Promise.all(pools.map((pool) => this.#checks.poll(() => holdingReasons(pool, cluster, this.#signal))))
  }

  async #awaitNamed(typed: string): Promise<SettledFolder[]> {
    refuseOnStorage(this.#online)
    const folders = this.#deps.needFolders()
    const name = typedFolderName(typed, this.#deps.needFolders)

    const isOpened = await this.#awaitUnopenedFolders(name)
    if (!isOpened) return []

    const openFolder = folders.get(name)
    if (openFolder) {
      await this.#flushMounts(openFolder)
      return await this.#awaitFolder(openFolder)
    }

    if (isAbsolute(typed)) throw new FoldersError('FOLDER_UNKNOWN', `'${typed}' is not the directory of an open folder`)

    // The folder is not open here, so open a temporary view of it. `read` would first catch up with the other
    // machines unless `isKnown` returns true. Skip that, because `#awaitFolder` does it.
    try {
      await folders.requireNotClosed(name, { signal: this.#signal })
      using view = await folders.read(name, this.#signal, { isKnown: async () => true })
      return await this.#awaitFolder(view.folder)
    } catch (error) {
      // If there are reasons to wait, report them instead: a member that did not answer may know the folder.
      if (this.#checks.isAnyBlocked && codeOf(error) === 'FOLDER_UNKNOWN') return []
      throw error
    }
  }

  /** Waits for the folders that could not be opened so far, or for the one named. False if any is still not open. */
  async #awaitUnopenedFolders(only?: string): Promise<boolean> {
    const reasons = (): WaitReason[] => {
      const all = waitReasonsOf(unopenedFindings(this.#online.folders?.unopened() ?? []))
      return only === undefined ? all : all.filter(({ folder }) => folder === only.normalize('NFC'))
    }

    if (reasons().length > 0) await this.#checks.poll(async () => reasons())
    return reasons().length === 0
  }

  async #flushMounts(folder?: OpenFolder): Promise<void> {
    if (this.#deps.mounts().all(folder).length === 0) return

    await this.#checks.poll(async (onStep) => {
      onStep({ kind: 'scanning' })

      // Flush only the mounts. Directories are scanned later, once other machines' ignore rules have been merged.
      const { findings } = await commitPending(this.#deps, {
        folders: [],
        mounts: folder ?? 'all',
        signal: this.#signal,
      })
      return waitReasonsOf(findings)
    })
  }

  /** Returns nothing for a folder that is blocked, or has been closed meanwhile. */
  async #awaitFolder(initial: OpenFolder): Promise<SettledFolder[]> {
    const folders = this.#deps.needFolders()
    const { name, id, isView } = initial.options
    const { conversions } = folders

    // The progress of the check. It is kept between rounds, and replaced if the folder has been reopened.
    let work: FolderWork | undefined

    const check: Check = async (onStep) => {
      await folders.private.current()

      // A temporary view stays as it is. Any other folder is looked up each time, because a change of its options or of
      // this machine's access reopens it.
      let folder: OpenFolder | undefined = initial
      if (!isView) {
        // A folder that is being made private first has to move to its private successor, which has another ID.
        const obstacle = await conversions.move(id, this.#signal)
        if (obstacle) return [{ kind: obstacle.waitingFor === 'access' ? 'arriving' : 'merging' }]

        const currentId = conversions.successorOf(id) ?? id
        folder = folders.all().find(({ options }) => options.id === currentId)
      }
      if (!folder) return []

      if (work?.folder !== folder) work = this.#newWork(folder, folders)
      return await work.check(this.#signal, onStep)
    }

    await this.#checks.poll(check, { folder: name })
    if (!work?.settled) return []

    await abortable(conversions.finish(id, this.#signal), this.#signal)
    return [work.settled]
  }

  #newWork(folder: OpenFolder, folders: AllFolders): FolderWork {
    // The copies of a private folder are kept by other members than those of a plain one.
    const { vault, readable } = this.#online.components.circles
    const { membership } = folder.isPrivate ? vault : readable

    return new FolderWork(this.#deps, folder, folders, membership)
  }
}

/** A folder that this machine has lost access to is skipped, unless it has a directory here that could hold changes. */
function needsWaiting({ options, access, isKnown }: OpenFolder): boolean {
  const isLost = access === 'none' || isKnown === false
  return options.path !== undefined || !isLost
}
