// Refuses an upload that would not reach the folder's directory. The map would take it, and the sender would be told
// that it has arrived, although no disk writes it. Every interface that takes files from a client checks here.
import type { Abortable } from '../../base/abort.ts'
import { FilesError } from '../../content/files/errors.ts'
import { limits } from '../../core/limits.ts'
import { sharedRulesOf } from '../ignore/in-force.ts'
import { type Ignores, ignoring, rulesText } from '../ignore/left-out.ts'
import { placedRules } from '../ignore/nested.ts'
import { isRulesPath } from '../ignore/protection.ts'
import { longNamesIn } from '../map/names.ts'
import { StateLookup } from '../state/lookup.ts'
import { RuleCache } from '../state/rule-cache.ts'
import type { SharedState } from '../state/state.ts'
import type { FolderDisk } from '../types.ts'

export interface Arriving {
  names: readonly string[]
  isFolder?: boolean
  /** It replaces a file of the folder. A long name has then come from a disk that takes it. */
  replaces?: boolean
}

interface CheckedFolder {
  readonly options: { id: string; path?: string | undefined }
  readonly state: SharedState
  readonly disk: FolderDisk
  readonly others: readonly { keeps?: string | undefined }[]
}

export class UploadCheck {
  readonly #folder: CheckedFolder
  readonly #ruleCache = new RuleCache()
  #rules = { text: '', ignores: ignoring('') }

  constructor(folder: CheckedFolder) {
    this.#folder = folder
  }

  /** True if any machine has a directory for the folder. */
  get hasDirectory(): boolean {
    const { options, others } = this.#folder
    return options.path !== undefined || others.some(({ keeps }) => keeps !== 'nothing')
  }

  /** Throws NAME_INVALID, and FOLDER_PAUSED if the ignore rules cannot be fetched or parsed. */
  async require({ names, isFolder = false, replaces = false }: Arriving, options: Abortable): Promise<void> {
    const path = names.join('/')
    const refusal = (why: string): FilesError => new FilesError('NAME_INVALID', `${JSON.stringify(path)} ${why}`)

    if (!isRulesPath(names) && (await this.#isIgnored(path, isFolder, options)))
      throw refusal("is ignored in this folder, so it would not reach the folder's directory")
    if (!replaces && (await this.#isTooLong(path)))
      throw refusal(`is too long for the folder's directory; most disks allow ${limits.nameBytesMax} bytes in a name`)
  }

  async #isIgnored(path: string, isFolder: boolean, options: Abortable): Promise<boolean> {
    // The disk has rules of its own, but may not have read the latest shared ones.
    if (this.#folder.disk.ignores?.(path, isFolder)) return true

    const ignores = await this.#sharedRules(options)
    return ignores(path, isFolder)
  }

  async #sharedRules(options: Abortable): Promise<Ignores> {
    const { state } = this.#folder
    const { reader, nodes } = state
    const source = {
      reader,
      nodes,
      state: state.state,
      fetchDag: state.fetchDag.bind(state),
      ruleCache: this.#ruleCache,
    }
    const files = await new StateLookup(source, this.#folder.options.id, { isComplete: true }).ruleFiles(options)

    // An ignore file that is too large or no file pauses the directories, which `status` reports.
    const rules = files.flatMap(({ name, content }) =>
      content instanceof Error ? [] : placedRules(name, sharedRulesOf({ name, content })),
    )
    const text = rulesText(rules, undefined)
    if (text !== this.#rules.text) this.#rules = { text, ignores: ignoring(text) }

    return this.#rules.ignores
  }

  /** Only this machine's disk can be asked. Any other is taken to have the usual limit. */
  async #isTooLong(path: string): Promise<boolean> {
    const { disk } = this.#folder
    if (disk.isTooLong) return await disk.isTooLong(path)

    return this.hasDirectory && longNamesIn(path).length > 0
  }
}
