// What is no part of a shared folder: this peer's home, files that were moved out of the way, and what the rules in `.potluckignore` at its top say, in the syntax of a
// .gitignore. The disk knows nothing of what is left out, so that nothing that happens there is told, and nothing that others do is
// written there.
import { sep } from 'node:path'
import ignore from 'ignore'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { decodeText } from '../../base/text-file.ts'
import type { Turns } from '../../base/turns.ts'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { FoldersError } from '../errors.ts'
import { isOutOfTheWay } from './aside-places.ts'
import type { Memory } from './known.ts'
import type { Root } from './root.ts'
import type { UserFiles } from './user-files.ts'

export const rulesFile = '.potluckignore'

export interface LeftOutDeps {
  files: UserFiles
  memory: Memory
  root: Root
  /** Absolute path of this peer's home. */
  home: string
  /** Looking and writing take turns, and other rules begin to hold between two of them. */
  turns: Turns
  clock: Clock
}

export class LeftOut {
  readonly #deps: LeftOutDeps
  /** Undefined until they have been read. */
  #text: string | undefined
  #rules: ((path: string) => boolean) | undefined

  constructor(deps: LeftOutDeps) {
    this.#deps = deps
  }

  /** A folder that is left out is left out with all in it. */
  has(path: string, isFolder: boolean): boolean {
    const { root, home } = this.#deps
    if (isOutOfTheWay(path) || `${root.at(path)}${sep}`.startsWith(`${home}${sep}`)) return true
    return this.#rules?.(isFolder ? `${path}/` : path) ?? false
  }

  /** True if other rules hold than those by which the disk was gone through last, in this process or an earlier one. */
  get areNew(): boolean {
    return this.#text !== undefined && nameOf(this.#text) !== this.#deps.memory.rules
  }

  /** Reads the rules. Throws FOLDER_PAUSED if they cannot be read: nobody may be told what is to be left out. */
  async read(): Promise<void> {
    let text = await this.#readOnce()
    // Editors save a file by taking it away first: what has just changed is looked at once more.
    for (let before = this.#text ?? text; text !== before; text = await this.#readOnce()) {
      before = text
      await sleep(this.#deps.clock, times.folderQuietMs)
    }
    if (text === this.#text) return
    await this.#deps.turns.run(async () => {
      this.#text = text
      this.#rules = /^\s*[^#\s]/m.test(text) ? rulesOf(text) : undefined
      if (this.areNew) await this.#forget()
    })
  }

  /** The disk has been gone through by these rules. */
  async settled(): Promise<void> {
    if (this.areNew) await this.#deps.memory.write([{ rules: nameOf(this.#text!) }])
  }

  async #readOnce(): Promise<string> {
    const { files, root } = this.#deps
    try {
      const bytes = await files.read(root.at(rulesFile), limits.folderRulesBytesMax)
      return bytes ? decodeText(bytes) : ''
    } catch (error) {
      if (codeOf(error) === 'NOT_FOUND_PATH') return ''
      const why = `the rules in '${root.at(rulesFile)}' cannot be read: ${(error as Error).message}`
      throw new FoldersError('FOLDER_PAUSED', why)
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

/** The library remembers every path that it was asked for: it is made anew now and then. */
const pathsRemembered = 10_000

function rulesOf(text: string): (path: string) => boolean {
  const make = () => ignore({ ignoreCase: false, allowRelativePaths: true }).add(text)
  let [rules, asked] = [make(), 0]
  return (path) => {
    if (++asked % pathsRemembered === 0) rules = make()
    return rules.ignores(path)
  }
}

function nameOf(text: string): string {
  return text === '' ? '' : Buffer.from(sha256(Buffer.from(text))).toString('base64url')
}
