// Decides which changes of a mount stay on this machine, by the rules of a shared directory, and finds the local files that no rule
// keeps here any more. As in a directory, a new rule applies from the moment when it is saved.
import { posix } from 'node:path'
import { sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { limits } from '../../core/limits.ts'
import { ignoring, isNeverShared, rulesText } from '../../folders/ignore/left-out.ts'
import { parseRules, ruleFileNames } from '../../folders/ignore/patterns.ts'
import { readSyncthingRules, syncthingRulesName } from '../../folders/ignore/syncthing.ts'
import { originalOf } from '../../folders/map/conflict-names.ts'
import type { Taken } from './batch.ts'
import type { ContentReader } from './content-reader.ts'
import type { Databases } from './databases.ts'
import type { EntryCache } from './entry-cache.ts'
import { isFragment } from './fragments.ts'
import { mountLimits } from './limits.ts'
import type { LocalFiles } from './local-files.ts'
import type { Overlay } from './overlay.ts'
import { childOf, nameOf } from './paths.ts'
import type { PeerCalls } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'

interface RulesDeps {
  peer: PeerCalls
  overlay: Overlay
  entries: EntryCache
  local: LocalFiles
  removed: RemovedPaths
  contents: ContentReader
  databases: Databases
}

export class Rules {
  /** Local files that no rule excludes: fragments, unmerged logs, and those that a read-only mount cannot share. */
  readonly stranded = new Set<string>()
  readonly #deps: RulesDeps
  #text = ''
  #ignores = ignoring('')
  /** The rules by which the local files were last gone through. */
  #walkedText: string | undefined

  constructor(deps: RulesDeps) {
    this.#deps = deps
  }

  /** Returns why the folder's rules cannot be read; only their own files may be shared then. Throws if those of this mount cannot. */
  async read(): Promise<string | undefined> {
    const { peer, overlay, local } = this.#deps
    const own: string[] = []
    for (const name of ruleFileNames) {
      const isHere = overlay.changed.has(overlay.placeAt(name)!) || local.entryAt(name)
      if (isHere && (await overlay.find(name)))
        own.push(await this.#parse(name, async () => parseRules(await this.#bytesOf(name))))
    }
    const syncthing =
      (await overlay.find(syncthingRulesName))?.type === 'file'
        ? await this.#parse(syncthingRulesName, () => readSyncthingRules((name) => this.#bytesOf(name), platform.name))
        : undefined
    const shared = await peer.rules().catch(sentenceOf)
    if (typeof shared === 'string') return shared
    const text = rulesText([...own, ...shared], syncthing)
    if (text !== this.#text) [this.#text, this.#ignores] = [text, ignoring(text)]
    return undefined
  }

  /** A conflict copy of an ignored file has its secrets too. */
  readonly ignores = (path: string, isFolder: boolean): boolean => {
    const original = path.replace(/[^/]+/g, (name) => originalOf(name) ?? name)
    return this.#ignores(path, isFolder) || (original !== path && this.#ignores(original, isFolder))
  }

  async isLocal({ path, now, origin, content, stored }: Taken): Promise<boolean> {
    if (!now) return false
    const isFolder = now.type === 'folder'
    if (isNeverShared(path)) return true
    // What the folder has in spite of a rule stays there while it is only carried along with its directory.
    const isCarried =
      origin && (isFolder || stored) && origin.cid === stored?.cid && nameOf(origin.path) === nameOf(path)
    if (this.ignores(path, isFolder)) return !(isCarried && this.ignores(origin.path, isFolder))
    if (now.type !== 'file' || isCarried) return false
    return isFragment(path) || (await this.#deps.databases.isJournal(path, content!))
  }

  /** Keeps the deletions of ignored paths on this machine, except those of files that have moved within the folder. */
  async keepDeletions(batch: readonly Taken[]): Promise<void> {
    const { entries, removed } = this.#deps
    const moved = new Set(batch.flatMap(({ origin, local }) => (origin && !local ? origin.path : [])))
    const kept: Taken[] = []
    for (const one of batch.filter(({ path, now }) => !now && !moved.has(path) && this.#mayIgnore(path))) {
      const shared = await entries.lookup(one.path)
      if (shared && this.ignores(one.path, shared.type === 'folder')) kept.push(one)
    }
    if (kept.length > 0) await removed.update(kept.map(({ path }) => path))
    for (const one of kept) one.before = one.place.before = null
  }

  readonly #mayIgnore = (path: string): boolean => this.ignores(path, true) || this.ignores(path, false)

  /** The next call of `released` goes through the local files. */
  forgetWalk(): void {
    this.#walkedText = undefined
  }

  /** The local paths that are to be shared now. It does not enter ignored directories. */
  async released(): Promise<string[]> {
    const { local, removed, overlay } = this.#deps
    if (this.#walkedText === this.#text) return []
    if (await removed.update([], this.#mayIgnore)) overlay.noteCommit()
    const isFrozen = local.mayExist && (await overlay.find(''))?.isFrozen
    const [found, waiting]: [string[], string[]] = [[], ['']]
    this.stranded.clear()
    for (const directory of waiting)
      for (const path of local.namesIn(directory).map((name) => childOf(directory, name))) {
        const isFolder = local.entryAt(path)?.type === 'folder'
        if (this.ignores(path, isFolder)) continue
        if (isFolder && local.namesIn(path).length > 0) waiting.push(path)
        else if (isFragment(path) || isFrozen || (await overlay.find(path))?.isFrozen) this.stranded.add(path)
        else found.push(path)
      }
    this.#walkedText = this.#text
    return found
  }

  /** For `Pending`. */
  get report(): { stranded: string[] } | undefined {
    const { local } = this.#deps
    for (const path of this.stranded) if (!local.entryAt(path)) this.stranded.delete(path)
    return local.mayExist ? { stranded: this.stranded.values().take(mountLimits.pathsNamed).toArray() } : undefined
  }

  async #parse<T>(name: string, parse: () => Promise<T>): Promise<T> {
    return await parse().catch((error: unknown) => {
      throw new Error(`the rules in '${name}' cannot be read: ${sentenceOf(error)}`)
    })
  }

  async #bytesOf(name: string): Promise<Uint8Array> {
    const path = posix.normalize(name)
    if (/^(\.\.)?\//.test(path)) throw new Error(`'${name}' is outside the mount`)
    using holds = new DisposableStack()
    const { inode } = await this.#deps.overlay.hold(path, holds)
    if (inode?.type !== 'file') throw new Error(`'${name}' is not a file`)
    if (inode.content.sizeBytes > limits.folderRulesBytesMax) throw new Error(`'${name}' is too large`)
    return await this.#deps.contents.bytes(inode.content)
  }
}
