// What is not part of a shared folder: this peer's home, set-aside files, git's lock files, and whatever an ignore file names, on
// this disk or in the shared state. Changes there are not reported, and remote changes are not written there.
// The same holds for the unselected paths of a partial disk.
import { dirname, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { Turns } from '../../../base/turns.ts'
import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { rulesInForce, unreadableRules } from '../../ignore/in-force.ts'
import { ignoring, rulesText } from '../../ignore/left-out.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { readSyncthingRules, syncthingRulesName } from '../../ignore/syncthing.ts'
import type { SharedLookup, SharedRuleFile, Warning } from '../../types.ts'
import { isOutOfTheWay } from '../apply/aside-places.ts'
import type { Memory } from '../index/file-index.ts'
import type { Root } from '../fs/root.ts'
import { Selection } from '../selection/selection.ts'
import type { UserFiles } from '../fs/user-files.ts'

export interface LeftOutDeps {
  files: UserFiles
  memory: Memory
  root: Root
  shared: SharedLookup | undefined
  /** Absolute path of this peer's home. */
  home: string
  /** Looking and writing take turns, and other rules begin to hold between two of them. */
  turns: Turns
  clock: Clock
}

/** `potluck setup` makes these beside the default home, for a friend's copies. */
const secondHome = /(^|\/)\.potluck-friend\d*(\/|$)/

export class LeftOut {
  readonly #deps: LeftOutDeps
  readonly #reads = new Turns()
  /** Set when the rules change; whoever starts a full scan clears it. */
  needsScan = false
  /** See `rulesText`. Undefined until the rules have been read. */
  #text: string | undefined
  #ignores = ignoring('')
  /** The paths to which remote changes are written. */
  readonly selected: Selection
  #tracked: Selection

  constructor(deps: LeftOutDeps) {
    this.#deps = deps
    this.selected = new Selection(deps.memory.selection.only)
    this.#tracked = new Selection(deps.memory.selection.tracked)
  }

  /** The paths at which local changes are reported: the selected ones, and deselected ones until their files are removed. */
  get tracked(): Selection {
    return this.#tracked
  }

  get isDeselecting(): boolean {
    return !this.selected.includes(this.#tracked)
  }

  get warnings(): Warning[] {
    return this.#text?.includes('\0') ? [{ path: syncthingRulesName, losses: ['syncthing rules'] }] : []
  }

  stopTrackingDeselected(): void {
    this.#tracked = this.selected
    this.needsScan = true
  }

  /** A folder that is left out is left out with all in it. */
  has(path: string, isFolder: boolean): boolean {
    return !this.#tracked.has(path) || this.ignores(path, isFolder)
  }

  /** True if it would be left out of a whole folder too. */
  ignores(path: string, isFolder: boolean): boolean {
    const { root, home } = this.#deps
    if (isOutOfTheWay(path) || `${root.at(path)}${sep}`.startsWith(`${home}${sep}`)) return true
    return secondHome.test(path) || this.#ignores(path, isFolder)
  }

  /** True if other rules hold than those by which the disk was gone through last, in this process or an earlier one. */
  get areNew(): boolean {
    return this.#text !== undefined && nameOf(this.#text) !== this.#deps.memory.rules
  }

  /** Reads the rules. Throws FOLDER_PAUSED if they cannot be read: nobody may be told what is to be left out. */
  read(options: Abortable = {}): Promise<void> {
    return this.#reads.run(() => this.#read(options))
  }

  async #read(options: Abortable): Promise<void> {
    let text = await this.#readOnce(options)
    // Editors save a file by taking it away first: what has just changed is looked at once more.
    for (let before = this.#text ?? text; text !== before; text = await this.#readOnce(options)) {
      before = text
      await sleep(this.#deps.clock, times.folderQuietMs)
    }
    if (text === this.#text) return
    await this.#deps.turns.run(async () => {
      this.#text = text
      this.#ignores = ignoring(text)
      this.needsScan = true
      if (this.areNew) await this.#forget()
    })
  }

  /** The disk has been gone through by these rules. */
  async settled(): Promise<void> {
    if (this.areNew) await this.#deps.memory.write([{ rules: nameOf(this.#text!) }])
  }

  async #readOnce(options: Abortable): Promise<string> {
    const { files, root, memory } = this.#deps
    const sharedFiles = new Map((await this.#readShared(options)).map((file) => [file.name, file]))
    const names = [...new Set([...ruleFileNames, ...sharedFiles.keys()])]
    const present = await files.lookAll(names.map((name) => root.at(name)))
    const rules: string[] = []
    for (const [index, name] of names.entries()) {
      const path = root.at(name)
      const item = memory.get(name)?.item
      const synced = item?.type === 'folder' ? undefined : item?.cid
      const seen = present[index]
      if (!(seen instanceof Error) && seen?.kind === 'link')
        throw unreadableRules(path, 'it is a symbolic link; replace it with a file')
      const local = seen && (await this.#readLocal(path))
      rules.push(...rulesInForce({ path, local, synced, shared: sharedFiles.get(name) }))
    }
    return rulesText(rules, await this.#readSyncthing())
  }

  async #readSyncthing(): Promise<unknown> {
    const { files, root } = this.#deps
    const read = async (name: string): Promise<Uint8Array> => {
      const path = resolve(root.path, name)
      const target = (await files.look(path))?.kind === 'link' && Buffer.from(await files.readLink(path)).toString()
      return await files.read(target ? resolve(dirname(path), target) : path, limits.folderRulesBytesMax)
    }
    try {
      const seen = await files.look(root.at(syncthingRulesName))
      if (!seen || seen.kind === 'folder') return undefined
      return await readSyncthingRules(read, platform.name)
    } catch (error) {
      throw unreadableRules(root.at(syncthingRulesName), error)
    }
  }

  /** A lean disk saves their content: an edit would destroy it, and no edit is reported before the rules have been read. */
  async #readShared(options: Abortable): Promise<SharedRuleFile[]> {
    const { memory, shared } = this.#deps
    const before = memory.ruleFiles
    const saved = (cid: CID): Uint8Array | undefined => before.find((file) => file.cid.equals(cid))?.content
    const all = (await shared?.ruleFiles({ ...options, saved })) ?? []
    const ruleFiles = all.flatMap(({ cid, content }) => (content instanceof Error ? [] : [{ cid, content }]))
    if (memory.leanBytes !== undefined && ruleFiles.some(({ cid }) => !saved(cid))) await memory.write([{ ruleFiles }])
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

  /** What lies there is not missed when it goes, and comes back when it belongs to the folder again. */
  async #forget(): Promise<void> {
    const { memory } = this.#deps
    let gone: { forget: string }[] = []
    for (const { path, item } of memory.all()) {
      if (!this.has(path, item.type === 'folder')) continue
      gone.push({ forget: path })
      if (gone.length < limits.folderEditsAtOnce) continue
      await memory.write(gone)
      gone = []
    }
    if (gone.length > 0) await memory.write(gone)
  }
}

function nameOf(text: string): string {
  return text === '' ? '' : Buffer.from(sha256(Buffer.from(text))).toString('base64url')
}
