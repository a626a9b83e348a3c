// Lets a path show its new version while programs still read the old one. The kernel would use one size and one page
// cache for both, so the open file is renamed to a hidden name, which is the only way that libfuse offers to separate
// them. A file that is open for writing keeps its path until it is closed.
//
// `check` finds such files and asks the peer to rename them in the mounted directory. The kernel then passes that
// rename to this process, where `rename` detaches the open file from its path.

import { Turns } from '../../base/turns.ts'
import { errno } from './errno.ts'
import { loggedByPeer } from './failures.ts'
import type { Place } from './inode.ts'
import type { Layers } from './layers.ts'
import type { OpenFiles, OpenFilesDeps } from './open-files.ts'
import { childOf, nameOf, parentOf } from './paths.ts'

const prefix = '.potluck-replaced-'

/**
 * True if `to` is one of the hidden names that `ReplacedFiles` uses. A rename to such a name never changes the folder,
 * even if an earlier mount process requested it.
 */
export const isReplacement = (to: string): boolean => nameOf(to).startsWith(prefix)

export class ReplacedFiles {
  readonly #deps: OpenFilesDeps & { layers: Layers }
  readonly #files: OpenFiles
  readonly #turns = new Turns()
  #requestedRename: { from: string; to: string; place: Place } | undefined
  #renameCount = 0
  /** The check that has not begun yet. Further calls share it. */
  #queuedCheck: Promise<void> | undefined

  constructor(deps: OpenFilesDeps & { layers: Layers }, files: OpenFiles) {
    this.#deps = deps
    this.#files = files
  }

  /** Renames outdated open files. Never throws: after a failure, the path shows the old version until it is closed. */
  check(): Promise<void> {
    this.#queuedCheck ??= this.#turns.run(async () => {
      this.#queuedCheck = undefined
      for (const { place } of this.#files.inodes()) {
        if (!place) continue
        await this.#renameIfOutdated(place).catch(loggedByPeer(this.#deps.peer, 'replace an open file in a mount'))
      }
    })
    return this.#queuedCheck
  }

  /** Handles the rename that `check` has requested. Refuses any other, and one of a file that has come into use. */
  rename(from: string, to: string): void {
    const request = this.#requestedRename
    if (request?.from !== from || request.to !== to) throw errno('EINVAL')

    const { place } = request
    const isUsedByRequest = place.holds > 0
    if (!isOnlyRead(place) || isUsedByRequest) throw errno('EBUSY')

    // The open file now has only its hidden name. Make it read-only, since writes to it would be lost.
    const inode = place.inode!
    this.#files.unnamed.set(nameOf(to), inode)
    inode.isFrozen = true

    // Forget this mount's own state of the path, so that it shows the folder's version.
    this.#deps.overlay.drop(place)
  }

  async #renameIfOutdated(place: Place): Promise<void> {
    // `before` is the tag of the folder's version that the open file is based on.
    const { path: from, before: openedTag } = place
    if (!isOnlyRead(place)) return

    // A `local` entry exists only on this machine, so the folder has no newer version of it.
    const entry = await this.#deps.layers.lookup(from)
    const isOutdated = !entry?.local && entry?.tag !== openedTag
    const hasChangedDuringLookup = place.before !== openedTag
    if (!isOutdated || hasChangedDuringLookup) return

    this.#renameCount++
    const to = childOf(parentOf(from), prefix + this.#renameCount)
    this.#requestedRename = { from, to, place }
    await this.#deps.peer.rename({ from, to })
  }
}

const isOnlyRead = ({ inode, changes, isPinned }: Place): boolean =>
  inode?.writers === 0 && changes === 0 && !isPinned && !inode.failed
