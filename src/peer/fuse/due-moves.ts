// A mount keeps ignored files locally, without sharing them. If another machine moves their directory, they must follow
// it. Such a move is *due* until it has been carried out, and this file records the due moves.
//
// A directory's move is noticed by the change of its version tag. The new tags and the due moves are saved together, so
// that no move is planned twice: after two directories were swapped, that would move the files back.
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import type { EntryCache } from './entry-cache.ts'
import type { LocalFiles } from './local-files.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import type { PeerCalls } from './protocol.ts'
import { replaceFile } from './replace-file.ts'
import type { Rules } from './rules.ts'
import { nothingSaved, parseSaved } from './saved-moves.ts'

interface DueMovesDeps {
  peer: PeerCalls
  entries: EntryCache
  local: LocalFiles
  rules: Rules
}

export class DueMoves {
  /** The due moves: the new path of each local entry, by its present path. */
  readonly targets: Map<string, string>
  readonly #deps: DueMovesDeps
  readonly #file: string
  /** The last seen tag of each of `#directories`; empty if the folder lacked it. */
  #tags: Map<string, string>
  #savedText: string

  constructor(deps: DueMovesDeps, directory: string) {
    this.#deps = deps
    this.#file = join(directory, 'local-moves')
    this.#savedText = existsSync(this.#file) ? readFileSync(this.#file, 'utf8') : nothingSaved

    const { tags, targets } = parseSaved(this.#savedText)
    this.#tags = new Map(tags)
    this.targets = new Map(targets)
  }

  /** True if a directory has changed, or has gained its first or lost its last local file, since `update`. */
  async isOutdated(): Promise<boolean> {
    const directories = this.#directories()

    for (const path of directories) {
      const entry = await this.#deps.entries.lookup(path)
      const tag = entry?.type === 'folder' ? entry.tag : ''
      if (this.#tags.get(path) !== tag) return true
    }

    return directories.length !== this.#tags.size
  }

  /** Adds the moves since the last call to `targets`. Durable after `save`. */
  async update(): Promise<void> {
    if (!(await this.isOutdated())) return

    const lastSeen = this.#directories().map((path) => ({ path, tag: this.#tags.get(path) }))
    const found = await this.#deps.peer.locate(lastSeen)
    const moves = new Map(found.moves)

    this.#redirectTargets(moves)
    for (const [from, to] of moves) this.#addEntriesOf(from, to)
    this.#dropMovesInPlace()

    this.#tags = new Map(found.tags)
  }

  /** Updates the due moves whose target directory has moved again. */
  #redirectTargets(directoryMoves: ReadonlyMap<string, string>): void {
    for (const [path, target] of this.targets) {
      const directory = directoryMoves.get(parentOf(target)) ?? parentOf(target)
      this.targets.set(path, childOf(directory, nameOf(target)))
    }
  }

  /** An entry need not move if its directory has returned to where it was. */
  #dropMovesInPlace(): void {
    for (const [path, target] of this.targets) {
      if (path === target) this.targets.delete(path)
    }
  }

  /** Adds a due move for each entry of a moved directory that is ignored at its old or new path. */
  #addEntriesOf(from: string, to: string): void {
    const { local, rules } = this.#deps

    for (const name of local.namesIn(from)) {
      const path = childOf(from, name)
      const target = childOf(to, name)
      const isFolder = local.entryAt(path)?.type === 'folder'

      // `ignores` includes the paths that stay ignored because of a move. `matches` consults only the ignore rules.
      const isIgnored = rules.ignores(path, isFolder) || rules.matches(target, isFolder)
      const isAlreadyDue = [...withAncestors([path])].some((pathOrAncestor) => this.targets.has(pathOrAncestor))
      if (isIgnored && !isAlreadyDue) this.targets.set(path, target)
    }
  }

  /** Forgets these directories, and the moves out of them. True if any was known. Durable after `save`. */
  forget(paths: readonly string[]): boolean {
    const forgotten = new Set(paths).intersection(this.#tags)
    for (const path of forgotten) this.#tags.delete(path)
    for (const path of this.targets.keys()) {
      if (forgotten.has(parentOf(path))) this.targets.delete(path)
    }

    return forgotten.size > 0
  }

  async save(): Promise<void> {
    // Missing directories are left out, so that each start searches for them once more.
    const tags = [...this.#tags].filter(([, tag]) => tag)
    const text = JSON.stringify({ tags, targets: [...this.targets] })
    if (text === this.#savedText) return

    try {
      await replaceFile(this.#file, text)
      this.#savedText = text
    } catch (error) {
      if (codeOf(error) !== 'ENOSPC' || this.targets.size > 0) throw error

      // Deletions must work on a full disk. Unlike outdated tags, missing ones cannot cause a wrong move.
      await rm(this.#file, { force: true })
      this.#savedText = nothingSaved
    }
  }

  /** The unignored directories of local files, and the directories of `targets`. Parents come first. */
  #directories(): string[] {
    const { local, rules } = this.#deps

    // The loop also visits the directories that it adds.
    const unignored = ['']
    for (const directory of unignored) {
      for (const path of local.directoriesIn(directory)) {
        if (!rules.ignores(path, true)) unignored.push(path)
      }
    }

    const ofTargets = this.targets.values().map(parentOf)
    return [...withAncestors([...unignored, ...ofTargets])].sort()
  }
}
