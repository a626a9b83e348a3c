// On a disk that treats the Unicode forms of a name (such as NFC and NFD) as one, the index has one spelling of each
// name: the first that it saw. A program that saves a file under the other form therefore renames nothing.
import { platform } from '../../../base/platform.ts'
import type { Wanted } from '../../types.ts'
import type { Volumes } from '../fs/volumes.ts'
import { type FileIndex, nameOf } from '../index/file-index.ts'
import { isBlocked, splitTag } from './twin-tags.ts'

interface SpellingsDeps {
  index: FileIndex
  volumes: Volumes
}

export const isAscii = (text: string): boolean => !/\P{ASCII}/u.test(text)

export class Spellings {
  readonly #deps: SpellingsDeps
  /** The spellings that are neither NFC nor NFD, by their NFC. They are rare, and cannot be derived. */
  readonly #irregular = new Map<string, Set<string>>()
  /** The directories whose index entries have been searched for irregular spellings. */
  readonly #searched = new Set<string>()

  constructor(deps: SpellingsDeps) {
    this.#deps = deps
  }

  /** True if the directory's disk treats Unicode forms as one. An unprobed disk is assumed to do so only on macOS. */
  foldsIn(directory: string): boolean {
    const volume = this.#deps.volumes.containing(directory)
    return volume !== undefined && volume.unicode !== 'distinct' && (volume.probed || platform.name === 'darwin')
  }

  get foldsAnywhere(): boolean {
    return this.#deps.volumes.all.some(({ path }) => this.foldsIn(path))
  }

  /** The known spellings of a name, in an order that does not depend on the given one. */
  of(directory: string, name: string): string[] {
    // A few characters, such as the Kelvin sign, normalize to ASCII. Such names are treated as colliding, like names
    // that differ only in case.
    if (isAscii(name.normalize()) || !this.foldsIn(directory)) return [name]

    this.#searchIrregular(directory)
    this.#note(name)

    const irregular = this.#irregular.get(name.normalize()) ?? []
    return [...new Set([name.normalize(), name.normalize('NFD'), ...irregular])]
  }

  /** Notes the irregular spellings in a directory's index entries, once. The first call also searches the queue. */
  #searchIrregular(directory: string): void {
    const { index } = this.#deps
    if (this.#searched.has(directory)) return

    if (this.#searched.size === 0) {
      for (const wanted of index.queuedWrites()) this.#noteRow(wanted)
    }
    for (const entry of index.in(directory)) this.#noteRow(entry)
    this.#searched.add(directory)
  }

  /** The spelling under which a name is indexed, or else queued. */
  known(directory: string, name: string): string | undefined {
    const { index } = this.#deps
    const spellings = this.of(directory, name)
    if (spellings.length === 1) return name

    const prefix = directory && `${directory}/`
    const isIndexed = (spelling: string): boolean => index.get(prefix + spelling) !== undefined
    // After a lost event, a file can be indexed before its directory.
    const hasIndexedContents = (spelling: string): boolean => !index.in(prefix + spelling).next().done
    const isQueued = (spelling: string): boolean => {
      const wanted = index.wanted(prefix + spelling)
      return wanted?.item !== undefined && !isBlocked(wanted.tag)
    }

    return [name, ...spellings].find(isIndexed) ?? spellings.find(hasIndexedContents) ?? spellings.find(isQueued)
  }

  /**
   * The spelling for a name from a listing or a watcher. HFS+ decomposes all names, so a new name from there is
   * converted to NFC.
   */
  listed(directory: string, name: string): string {
    const isRewritten = this.#deps.volumes.containing(directory)?.unicode === 'rewritten'
    return this.known(directory, name) ?? (isRewritten ? name.normalize() : name)
  }

  /** A path as the index spells it, or will. */
  local(path: string): string {
    if (isAscii(path) || !this.foldsAnywhere) return path

    let local = ''
    for (const name of path.split('/')) {
      const spelling = this.listed(local, name)
      local = local === '' ? spelling : `${local}/${spelling}`
    }
    return local
  }

  #noteRow({ path, tag = '' }: Pick<Wanted, 'path' | 'tag'>): void {
    if (isAscii(path)) return

    this.#note(nameOf(path))
    // The tag of an entry also lists the other spellings ("twins") that the shared folder has of its path.
    for (const twin of splitTag(path, tag)) this.#note(nameOf(twin.path))
  }

  #note(name: string): void {
    const composed = name.normalize()
    if (name === composed || name === name.normalize('NFD')) return

    const irregular = this.#irregular.get(composed) ?? new Set<string>()
    this.#irregular.set(composed, irregular.add(name))
  }
}
