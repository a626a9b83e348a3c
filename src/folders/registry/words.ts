// Keeps a *word* from meaning both a folder and a name. The two have separate records, and both can be written offline,
// so a *clash* can still arise, or come from an earlier release. It is then reported, and the word is refused in a REF.
import * as commands from '../../advice/commands.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { shellWord } from '../../base/shell-word.ts'
import { advise } from '../../base/suggestions.ts'
import { keyOf } from '../../content/records/name-keys.ts'
import { namePrefix } from '../../content/records/name-targets.ts'
import { isName } from '../../content/records/names.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial, isUnanswered, pagesBelow } from '../../core/inconclusive.ts'
import type { Trouble } from '../../core/member.ts'
import { onlyNamePrefix } from '../../core/ref.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { FoldersError } from '../errors.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PrivateFolders } from '../private/private-folders.ts'
import { definitionOf, folderPrefix } from './definitions.ts'
import { typedIdOf } from './namesakes.ts'
import { isDefined } from './router.ts'

/** How long a record that only other members store is waited for. Silent members must not hold up local work. */
const askMs = 2_000

export interface WordsDeps {
  records: Pick<Records, 'get' | 'peek' | 'list' | 'isOwner' | 'follow'>
  clock: Clock
}

interface KnownFolders {
  all(): OpenFolder[]
  get(nameOrId: string): OpenFolder | undefined
  plain: { get(name: string): OpenFolder | undefined }
  private: Pick<PrivateFolders, 'all'>
}

interface WordOptions extends Abortable {
  /** The caller has an access key, and must not learn of a private folder. */
  isByKey?: boolean | undefined
  /** No other machine is asked. */
  offline?: boolean | undefined
}

type Stored = Pick<Found, 'key' | 'siblings' | 'context'>

const hasValue = ({ siblings }: Stored): boolean => siblings.some(({ value }) => value !== undefined)

function folderIdIn(record: Stored): string | undefined {
  const definition = definitionOf(record)
  return definition?.isEnded ? undefined : definition?.ids[0]
}

function spellingsOf(word: string, folderId: string): string {
  return `write ${typedIdOf(folderId)} for the folder, or ${shellWord(onlyNamePrefix + word)} for the name`
}

/** Whether a name has a value, as far as can be told quickly. A word that `isSecret` is not sent to other members. */
export async function nameExists(
  deps: WordsDeps,
  word: string,
  { isSecret = false, ...options }: WordOptions & { isSecret?: boolean },
): Promise<boolean> {
  if (!isName(word)) return false

  const key = keyOf(word)
  const findInListing = async (signal: AbortSignal): Promise<Stored | undefined> => {
    const [initial] = word.normalize('NFC')
    for await (const page of pagesBelow(deps.records, namePrefix + initial, { r: 'one', signal })) {
      const found = acceptPartial(page).entries.find((entry) => entry.key === key)
      if (found) return found
    }
    return undefined
  }
  return hasValue(await readQuickly(deps, key, options, isSecret ? findInListing : undefined))
}

/** Reads the local replica if it has the key's partition, or if no owner answers in time. */
async function readQuickly(
  { records, clock }: WordsDeps,
  key: string,
  { offline, signal }: WordOptions,
  ask = async (signal: AbortSignal): Promise<Stored | undefined> =>
    acceptPartial(await records.get(key, { r: 'one', signal })),
): Promise<Stored> {
  if (offline || records.isOwner(key)) return records.peek(key)

  const found = await withDeadline(clock, askMs, 'looking up a word', ask, { signal }).catch((error: unknown) => {
    signal?.throwIfAborted()
    if (!isUnanswered(error) && codeOf(error) !== 'TIMED_OUT') throw error
  })
  return found ?? records.peek(key)
}

export class Words {
  readonly #deps: WordsDeps
  readonly #folders: KnownFolders

  constructor(deps: WordsDeps, folders: KnownFolders) {
    this.#deps = deps
    this.#folders = folders
  }

  /** The ID of the folder that has this name, or that is open here with this ID. */
  async folderIdOf(word: string, options: WordOptions): Promise<string | undefined> {
    const { isByKey, offline, signal } = options
    if (!isName(word)) return undefined

    const name = word.normalize('NFC')
    const open = (isByKey ? this.#folders.plain : this.#folders).get(name)
    if (open) return open.options.id

    const namesakes = isByKey ? [] : this.#folders.private.all().filter((folder) => folder.name === name)
    for (const folder of namesakes) {
      const mayAsk = folder.access !== 'none' && !offline
      if (mayAsk && acceptPartial(await isDefined(folder, { signal }))) return folder.id
    }

    const isSecret = namesakes.length > 0
    const reading = { offline: offline || isSecret, signal }
    return folderIdIn(await readQuickly(this.#deps, folderPrefix + name, reading))
  }

  /** Before a name is set. One that exists may still change. Throws NAME_TAKEN. */
  async requireFreeForName(word: string, options: WordOptions): Promise<void> {
    const folderId = await this.folderIdOf(word, options)
    if (folderId === undefined || (await this.#isAlsoName(word, folderId, options))) return

    throw new FoldersError('NAME_TAKEN', `'${word}' is a folder, so it cannot be a name too; choose another name`)
  }

  /** Before a folder is created or restored. Throws NAME_TAKEN. */
  async requireFreeForFolder(word: string, { isPrivate, signal }: Abortable & { isPrivate: boolean }): Promise<void> {
    if (!(await nameExists(this.#deps, word, { isSecret: isPrivate, signal }))) return

    throw new FoldersError(
      'NAME_TAKEN',
      advise`'${word}' is a name, so it cannot be a folder too; call the folder differently, or run '${commands.nameRm(word)}' first`,
    )
  }

  /** Throws REF_AMBIGUOUS, with a spelling for each, if the word is both a folder and a name. */
  async requireOneMeaning(word: string, options: WordOptions): Promise<void> {
    const folderId = await this.folderIdOf(word, options)
    if (folderId === undefined || !(await this.#isAlsoName(word, folderId, options))) return

    throw new FoldersError('REF_AMBIGUOUS', `'${word}' is both a folder and a name; ${spellingsOf(word, folderId)}`)
  }

  /** The clashes of the folders that are open here, or whose records this machine stores. */
  async clashes({ signal }: Abortable): Promise<Trouble[]> {
    const folderIds = new Map<string, string>()
    for (const { name, id } of this.#storedDefinitions()) folderIds.set(name, id)
    for (const { options } of this.#folders.all()) folderIds.set(options.name, options.id)

    const check = async ([word, folderId]: [string, string]): Promise<Trouble[]> => {
      // A listing of the members' names is too costly for each `status`.
      if (!(await this.#isAlsoName(word, folderId, { offline: isPrivateId(folderId), signal }))) return []

      const what = `'${word}' is both a folder and a name, so commands refuse it as ambiguous`
      return [{ what, mend: `${spellingsOf(word, folderId)}; '${commands.nameRm(word)}' ends the clash` }]
    }
    return (await Promise.all(Array.from(folderIds, check))).flat()
  }

  #storedDefinitions(): { name: string; id: string }[] {
    const { records } = this.#deps
    const keys: string[] = []
    const unsubscribe = records.follow(folderPrefix, ({ key }) => keys.push(key))
    unsubscribe()

    return keys.flatMap((key) => {
      const id = folderIdIn(records.peek(key))
      return id === undefined ? [] : [{ name: key.slice(folderPrefix.length), id }]
    })
  }

  #isAlsoName(word: string, folderId: string, options: WordOptions): Promise<boolean> {
    return nameExists(this.#deps, word, { ...options, isSecret: isPrivateId(folderId) })
  }
}
