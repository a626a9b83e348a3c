// Reads the ignore files of a folder, on this disk and in the shared state, and combines their rules into one text.
// Throws FOLDER_PAUSED if they are unreadable, because ignored files could otherwise be shared.
import { dirname, posix, resolve } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { stubOf } from '../../../content/files/system/placeholders.ts'
import { limits } from '../../../core/limits.ts'
import { onlyDeletesRules, rulesInForce, unreadableRules } from '../../ignore/in-force.ts'
import { ignoring, rulesText } from '../../ignore/left-out.ts'
import { isNestedPath, nestedFilesIn, orphanedRules, placedRules } from '../../ignore/nested.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { readSyncthingRules, syncthingRulesName } from '../../ignore/syncthing.ts'
import type { Item, SharedRuleFile } from '../../types.ts'
import type { ExclusionsDeps } from './exclusions-deps.ts'
import { NestedFiles } from './nested-files.ts'

type RuleFilesDeps = Pick<ExclusionsDeps, 'files' | 'index' | 'root' | 'shared' | 'state' | 'expectDeletions'>

interface ReadOptions extends Abortable {
  /** The rules that were last in force. */
  lastText: string
  /** Whether this machine keeps something in a directory. */
  isTracked: (directory: string) => boolean
}

/** The last rules that were read from an ignore file that is not shared. */
interface UnsharedRules {
  rules: unknown
  /** Set once the file is found to be deleted. Returns true when the delay of deletions has ended. */
  haveDeletionsSettled?: () => boolean
}

/** One ignore file as it is on this disk, in the index and in the shared state. */
interface FileVersions {
  /** Absolute path on this machine. */
  path: string
  contentOnDisk: Uint8Array | undefined
  indexedItem: Item | undefined
  shared: SharedRuleFile | undefined
}

export class RuleFiles {
  /** The paths of the ignore files whose unshared edit only deletes rules. */
  readonly shortened = new Set<string>()
  readonly nested: NestedFiles
  readonly #deps: RuleFilesDeps
  /** By path. */
  readonly #lastUnsharedRules = new Map<string, UnsharedRules>()

  constructor(deps: RuleFilesDeps) {
    this.#deps = deps
    this.nested = new NestedFiles(deps)
  }

  /** Reads every ignore file, and returns all rules as one text. */
  async read({ lastText, isTracked, ...options }: ReadOptions): Promise<string> {
    const { files, root, index } = this.#deps
    const sharedRuleFiles = await this.#readShared(isTracked, options)
    const sharedFiles = new Map(sharedRuleFiles.map((file) => [file.name, file]))
    const names = [...new Set([...ruleFileNames, ...sharedFiles.keys()])].filter((name) => !isNestedPath(name))
    const stats = await files.statAll(names.map((name) => root.at(name)))

    const rules: string[] = []
    for (const [at, name] of names.entries()) {
      const path = root.at(name)
      const indexedItem = index.get(name)?.item

      const stat = stats[at]
      if (!(stat instanceof Error) && stat?.kind === 'link')
        throw unreadableRules(path, 'it is a symbolic link; replace it with a file')
      const contentOnDisk = stat && (await this.#readLocal(path))

      rules.push(...this.#rulesOf(name, { path, contentOnDisk, indexedItem, shared: sharedFiles.get(name) }))
    }

    const syncthingRules = this.#orRecentlyDeleted(syncthingRulesName, await this.#readSyncthing())
    const nestedRules = await this.#readNested(sharedFiles, { lastText, topText: rulesText(rules, syncthingRules) })
    return rulesText([...rules, ...nestedRules], syncthingRules)
  }

  /** The rules of the ignore files in subdirectories. `topText` has the rules of the top directory. */
  async #readNested(
    sharedFiles: ReadonlyMap<string, SharedRuleFile>,
    { lastText, topText }: { lastText: string; topText: string },
  ): Promise<string[]> {
    const { files, root, index, state } = this.#deps
    const lastPaths = nestedFilesIn(lastText).map(({ path }) => path)
    const known = [...new Set([...lastPaths, ...this.nested.paths, ...sharedFiles.keys()])].filter(isNestedPath)
    if (known.length === 0) return []

    // An unreadable file in an ignored directory must not pause the folder.
    const ignoredAtTop = ignoring(topText)
    const paths = known.filter((path) => !ignoredAtTop(posix.dirname(path), true))
    const contents = await this.nested.read(paths)

    const present: string[] = []
    for (const name of paths) {
      const local = { path: root.at(name), contentOnDisk: contents.get(name), indexedItem: index.get(name)?.item }
      const versions = this.#rulesOf(name, { ...local, shared: sharedFiles.get(name) })
      present.push(...versions.map((rules) => placedRules(name, rules)))
    }

    const orphaned = await orphanedRules(lastText, present, {
      // A directory that cannot be examined may still be there.
      isHere: async (directory) => (await files.statAll([root.at(directory)]))[0] !== undefined,
      isShared: async (directory) => (await state.currentAt([directory])).has(directory),
    })
    return [...present, ...orphaned]
  }

  /** The rules of each version of one ignore file that applies. Also updates `shortened`. */
  #rulesOf(name: string, { path, contentOnDisk, indexedItem, shared }: FileVersions): string[] {
    const isShared = shared !== undefined || indexedItem !== undefined
    if (isShared) this.#lastUnsharedRules.delete(name)
    const local = isShared ? contentOnDisk : this.#orRecentlyDeleted(name, contentOnDisk)

    const synced = indexedItem?.type === 'folder' ? undefined : indexedItem?.cid
    const versions = rulesInForce({ path, local, synced, shared })

    if (onlyDeletesRules(versions)) this.shortened.add(name)
    else this.shortened.delete(name)
    return versions
  }

  /**
   * Returns `rules`. If the ignore file has just been deleted, returns its last rules instead, until the deletions have
   * settled. A move of the whole folder may delete an ignore file before the files that it hides.
   */
  #orRecentlyDeleted<T>(name: string, rules: T | undefined): T | undefined {
    if (rules !== undefined) {
      this.#lastUnsharedRules.set(name, { rules })
      return rules
    }

    const last = this.#lastUnsharedRules.get(name)
    if (!last) return undefined

    last.haveDeletionsSettled ??= this.#deps.expectDeletions()
    if (!last.haveDeletionsSettled()) return last.rules as T

    this.#lastUnsharedRules.delete(name)
    return undefined
  }

  /** Throws if an unindexed ignore file is only in iCloud. The rules of an indexed file are in the shared state. */
  async requireNotEvicted(): Promise<void> {
    const { files, root, index } = this.#deps
    const unindexed = [...ruleFileNames, syncthingRulesName].filter((name) => !index.get(name))

    for (const name of unindexed) {
      // If the root cannot be examined, reading the rules or the scan reports that.
      const stub = await files.stat(root.at(stubOf(name))).catch(() => undefined)
      const isEvicted = stub && !(await root.has(name))
      if (isEvicted) throw unreadableRules(root.at(name), 'it is only in iCloud; download it')
    }
  }

  async #readSyncthing(): Promise<unknown> {
    const { files, root } = this.#deps
    const read = async (name: string): Promise<Uint8Array> => {
      let path = resolve(root.path, name)
      const stat = await files.stat(path)
      if (stat?.kind === 'link') {
        const target = Buffer.from(await files.readLink(path)).toString()
        if (target) path = resolve(dirname(path), target)
      }
      return await files.read(path, limits.folderRulesBytesMax)
    }

    try {
      const stat = await files.stat(root.at(syncthingRulesName))
      if (!stat || stat.kind === 'folder') return undefined
      return await readSyncthingRules(read, platform.name)
    } catch (error) {
      throw unreadableRules(root.at(syncthingRulesName), error)
    }
  }

  /**
   * Reads the ignore files of the shared state. A lean folder, whose content is kept only as the user's files, saves
   * them in the index. Otherwise a local edit would destroy the only copy of the shared version, and no edit is
   * reported before the rules have been read. A partial directory saves them too, since it lacks the nested ones above
   * its selection.
   */
  async #readShared(appliesIn: ReadOptions['isTracked'], options: Abortable): Promise<SharedRuleFile[]> {
    const { index, shared } = this.#deps
    const savedFiles = index.ruleFiles
    const saved = (cid: CID): Uint8Array | undefined => savedFiles.find((file) => file.cid.equals(cid))?.content
    const all = (await shared?.ruleFiles({ ...options, saved, appliesIn })) ?? []

    const ruleFiles = all.flatMap(({ cid, content }) => (content instanceof Error ? [] : [{ cid, content }]))
    const lacksNested = index.selection.only !== undefined && all.some(({ name }) => isNestedPath(name))
    const mustSave = (index.leanBytes !== undefined || lacksNested) && ruleFiles.some(({ cid }) => !saved(cid))
    if (mustSave) await index.write([{ ruleFiles }])
    return all
  }

  async #readLocal(path: string): Promise<Uint8Array | undefined> {
    const { files } = this.#deps
    try {
      return await files.read(path, limits.folderRulesBytesMax)
    } catch (error) {
      if (codeOf(error) !== 'NOT_FOUND_PATH') throw unreadableRules(path, error)
      return undefined
    }
  }
}
