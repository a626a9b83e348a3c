// Keeps a *word* from meaning both a folder and a name, or one of them and a path below the other, as `site/docs` can.
// The two have separate records, and both can be written offline, so a *clash* can still arise, or come from an earlier
// release. It is then reported, and the word is refused in a REF.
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
  records: Pick<Records, 'get' | 'peek' | 'list' | 'isOwner' | 'ownsAll' | 'follow'>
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

interface NamedFolder {
  name: string
  id: string
}

/** One of the two is equal to the other, or a path below it. */
interface Clash {
  folder: NamedFolder
  name: string
}

/** The word and all words above it, the longest first: `a/b`, `a`. */
function prefixesOf(word: string): string[] {
  const parts = word.normalize('NFC').split('/')
  return parts.map((_part, index) => parts.slice(0, parts.length - index).join('/'))
}

function describeClash({ folder, name }: Clash): { both: string; spellings: string } {
  const word = name.length > folder.name.length ? name : folder.name
  const asFolder = word === folder.name ? 'a folder' : `a path in the folder '${folder.name}'`
  const asName = word === name ? 'a name' : `a path below the name '${name}'`
  const folderRef = shellWord(typedIdOf(folder.id) + word.slice(folder.name.length))

  return {
    both: `'${word}' is both ${asFolder} and ${asName}`,
    spellings: `write ${folderRef} for the folder, or ${shellWord(onlyNamePrefix + word)} for the name`,
  }
}

interface NameOptions extends WordOptions {
  /** The word is not sent to other members. */
  isSecret?: boolean
}

/** Whether a name has a value, as far as can be told quickly. */
async function nameExists(deps: WordsDeps, word: string, options: NameOptions): Promise<boolean> {
  if (!isName(word)) return false

  const key = keyOf(word)
  const findInListing = (signal: AbortSignal): Promise<Stored | undefined> =>
    firstListed(deps, { start: initialOf(word), signal }, (entry) => entry.key === key)
  return hasValue(await readQuickly(deps, key, options, options.isSecret ? findInListing : undefined))
}

/** The longest name with which the word begins. */
async function nameAtOrAbove(deps: WordsDeps, word: string, options: NameOptions): Promise<string | undefined> {
  const prefixes = prefixesOf(word)
  const exists = await Promise.all(prefixes.map((prefix) => nameExists(deps, prefix, options)))
  return prefixes.find((_prefix, index) => exists[index])
}

/** A name that begins with the word and a slash, as far as can be told quickly. */
async function nameBelow(deps: WordsDeps, word: string, options: NameOptions): Promise<string | undefined> {
  if (!isName(word)) return undefined

  const { records } = deps
  const start = `${word.normalize('NFC')}/`
  const isBelow = (entry: Stored): boolean => entry.key.startsWith(namePrefix + start) && hasValue(entry)
  const list = (signal: AbortSignal): Promise<Stored | undefined> =>
    firstListed(deps, { start: options.isSecret ? initialOf(word) : start, signal }, isBelow)

  const listed = options.offline || records.ownsAll() ? undefined : await askQuickly(deps, list, options)
  const found = listed ?? storedBelow(records, namePrefix + start).find(hasValue)
  return found?.key.slice(namePrefix.length)
}

/** Whether the word is a name, or a name begins with it and a slash. */
export async function beginsName(deps: WordsDeps, word: string, options: Abortable): Promise<boolean> {
  return (await nameExists(deps, word, options)) || (await nameBelow(deps, word, options)) !== undefined
}

const initialOf = (word: string): string => [...word.normalize('NFC')][0]!

async function firstListed(
  { records }: WordsDeps,
  { start, signal }: { start: string; signal: AbortSignal },
  matches: (entry: Stored) => boolean,
): Promise<Stored | undefined> {
  for await (const page of pagesBelow(records, namePrefix + start, { r: 'one', signal })) {
    const found = acceptPartial(page).entries.find(matches)
    if (found) return found
  }
  return undefined
}

function storedBelow(records: WordsDeps['records'], prefix: string): IteratorObject<Stored> {
  const keys: string[] = []
  const unsubscribe = records.follow(prefix, ({ key }) => keys.push(key))
  unsubscribe()

  return keys.values().map((key) => records.peek(key))
}

/** Reads the local replica if it has the key's partition, or if no owner answers in time. */
async function readQuickly(
  deps: WordsDeps,
  key: string,
  options: WordOptions,
  ask = async (signal: AbortSignal): Promise<Stored | undefined> =>
    acceptPartial(await deps.records.get(key, { r: 'one', signal })),
): Promise<Stored> {
  const { records } = deps
  if (options.offline || records.isOwner(key)) return records.peek(key)

  return (await askQuickly(deps, ask, options)) ?? records.peek(key)
}

/** Undefined if no answer comes in time. */
function askQuickly(
  { clock }: WordsDeps,
  ask: (signal: AbortSignal) => Promise<Stored | undefined>,
  { signal }: Abortable,
): Promise<Stored | undefined> {
  return withDeadline(clock, askMs, 'looking up a word', ask, { signal }).catch((error: unknown) => {
    signal?.throwIfAborted()
    if (!isUnanswered(error) && codeOf(error) !== 'TIMED_OUT') throw error
    return undefined
  })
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
    if (!isName(word)) return

    const name = word.normalize('NFC')
    const isVisible = ({ id }: NamedFolder): boolean => !(options.isByKey && isPrivateId(id))
    const folder = (await this.#folderAtOrAbove(name, options)) ?? this.#knownFolders(`${name}/`).find(isVisible)
    if (!folder || (await nameExists(this.#deps, name, { ...options, isSecret: isPrivateId(folder.id) }))) return

    const which = folder.name === name ? 'it cannot be a name too' : `'${word}' cannot be a name`
    throw new FoldersError('NAME_TAKEN', `'${folder.name}' is a folder, so ${which}; choose another name`)
  }

  /** Before a folder is created or restored. Throws NAME_TAKEN. */
  async requireFreeForFolder(word: string, { isPrivate, signal }: Abortable & { isPrivate: boolean }): Promise<void> {
    const options = { isSecret: isPrivate, signal }
    const [above, below] = await Promise.all([
      nameAtOrAbove(this.#deps, word, options),
      nameBelow(this.#deps, word, options),
    ])
    const name = above ?? below
    if (name === undefined) return

    const which = name === word.normalize('NFC') ? 'it cannot be a folder too' : `'${word}' cannot be a folder`
    throw new FoldersError(
      'NAME_TAKEN',
      advise`'${name}' is a name, so ${which}; call the folder differently, or run '${commands.nameRm(name)}' first`,
    )
  }

  /** Throws REF_AMBIGUOUS, with a spelling for each, if the word begins with both a folder and a name. */
  async requireOneMeaning(word: string, options: WordOptions): Promise<void> {
    const folder = await this.#folderAtOrAbove(word, options)
    if (!folder) return

    const name = await nameAtOrAbove(this.#deps, word, { ...options, isSecret: isPrivateId(folder.id) })
    if (name === undefined) return

    const { both, spellings } = describeClash({ folder, name })
    throw new FoldersError('REF_AMBIGUOUS', `${both}; ${spellings}`)
  }

  /** One clash for each folder that is open here, or whose record this machine stores. */
  async clashes({ signal }: Abortable): Promise<Trouble[]> {
    const check = async (folder: NamedFolder): Promise<Trouble[]> => {
      // A listing of the members' names is too costly for each `status`.
      const name =
        (await nameAtOrAbove(this.#deps, folder.name, { offline: isPrivateId(folder.id), signal })) ??
        (await nameBelow(this.#deps, folder.name, { offline: true }))
      if (name === undefined) return []

      const { both, spellings } = describeClash({ folder, name })
      const what = `${both}, so commands refuse it as ambiguous`
      return [{ what, mend: `${spellings}; '${commands.nameRm(name)}' ends the clash` }]
    }
    return (await Promise.all(this.#knownFolders('').map(check))).flat()
  }

  /** The folder with the longest name with which the word begins. */
  async #folderAtOrAbove(word: string, options: WordOptions): Promise<NamedFolder | undefined> {
    const prefixes = prefixesOf(word)
    const privateFolders = options.isByKey ? [] : this.#folders.private.all()
    const secret = privateFolders.find(({ name }) => name !== undefined && prefixes.includes(name))

    const lookUp = async (name: string): Promise<NamedFolder | undefined> => {
      // The other prefixes would show the members a private folder's name, or a part of it.
      const offline = options.offline || (secret !== undefined && name !== secret.name)
      const id = await this.folderIdOf(name, { ...options, offline })
      return id === undefined ? undefined : { name, id }
    }
    return (await Promise.all(prefixes.map(lookUp))).find((folder) => folder !== undefined)
  }

  /** Those whose names begin with `start`, and that are open here or have their record here. */
  #knownFolders(start: string): NamedFolder[] {
    const ids = new Map<string, string>()
    for (const record of storedBelow(this.#deps.records, folderPrefix + start)) {
      const id = folderIdIn(record)
      if (id !== undefined) ids.set(record.key.slice(folderPrefix.length), id)
    }
    for (const { options } of this.#folders.all()) if (options.name.startsWith(start)) ids.set(options.name, options.id)

    return Array.from(ids, ([name, id]) => ({ name, id }))
  }
}
