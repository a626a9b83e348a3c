// Resolves a link's REF (the text that says what it shows) only through its *source*: the folder or name that the link
// was made for. For example, if the folder `photos` is removed and another one gets that name, visitors of a link to
// `photos/2024` must not see the new folder. Folders are therefore compared by their IDs, and names by their lives
// (name-binding.ts).
//
// There are three cases. A link that is being created takes whatever its REF means now as its source. A stored link has
// its source. A *legacy* link, from before potluck 0.6.0, has none, so its source is inferred.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { textOf } from '../../../content/records/name-info.ts'
import type { Names } from '../../../content/records/names.ts'
import type { Found, GetOptions } from '../../../content/records/types.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { idsMeantAt } from '../../../folders/registry/definitions.ts'
import { folderIdOf } from '../../../network/rights/statement.ts'
import type { Resolved } from '../../ground/reading/reading.ts'
import type { NameResolvers } from '../../ground/reading/refs.ts'
import { FolderIdentities } from './folder-identities.ts'
import type { Link, Source } from './link-table.ts'
import { checked, hasEnded, lifeOf, type NameState, valueIn } from './name-binding.ts'

/** `shown` is the CID that the REF last resolved to. A `source` without `folderIds` is a name, not a folder. */
interface StoredLink extends Pick<Link, 'source' | 'shown' | 'madeMs' | 'wasGone' | 'hasNameEnded'> {
  /** The CID under which the store keeps `shown`. The two differ for the encrypted content of a private folder. */
  kept: Link['shown']
}

interface LookupDeps {
  folders: () => AllFolders
  records: () => { names: Pick<Names, 'record' | 'history'>; members: { self: PeerId } }
  clock: Clock
  /** Stores that the link's name has been removed. */
  onNameEnded: () => Promise<void>
}

type FolderResolver = NonNullable<NameResolvers['folder']>

/** One resolution of a link's REF. */
export class SourceLookup {
  /** What the REF has resolved through. Undefined for a CID, an IPNS name or a pin. */
  found: Source | undefined
  readonly #deps: LookupDeps
  readonly #identities: FolderIdentities
  readonly #link: StoredLink | undefined

  /** `link` is undefined while the link is being created. */
  constructor(deps: LookupDeps, link: StoredLink | undefined) {
    this.#deps = deps
    this.#identities = new FolderIdentities(deps.folders)
    this.#link = link
  }

  /** Wraps the resolvers of REFs, so that they find only this link's source. */
  readonly restrict = ({ folder, names, ipns, pinsLabeled, requireOneMeaning }: NameResolvers): NameResolvers => {
    const restricted: NameResolvers = {
      ipns,
      folder: async (name, options) => {
        if (!folder) return undefined
        return await this.#resolveFolder(folder, name.normalize('NFC'), options)
      },
      names: { get: (name, options = {}) => this.#resolveName(names, name, options) },
    }

    // Only a new link may look up a pin, because a link to a pin is fixed to its CID when it is created.
    // A stored link keeps its source even if that word has got a second meaning.
    if (this.#link) return restricted
    return { ...restricted, requireOneMeaning, ...(pinsLabeled && { pinsLabeled }) }
  }

  /**
   * Whether a root that no folder's name has led to may be looked up in private folders. Any member can point a name or
   * a pin's label at a CID, and a stranger an IPNS name, without being able to read it.
   */
  readonly opensPrivate = ({ ipnsNames, isPinned }: Resolved): boolean =>
    !ipnsNames && !isPinned && (!this.found || this.found.isOwnValue === true)

  /** The root of the folder `name`, if that is the one that the link was made for. `rootOf` resolves any folder. */
  async #resolveFolder(
    rootOf: FolderResolver,
    name: string,
    options: Parameters<FolderResolver>[1],
  ): ReturnType<FolderResolver> {
    const source = this.#link?.source
    if (source && source.name !== name) return undefined

    // A new or legacy link has no source yet, so first check that the name means a folder at all.
    if (!source) {
      const exists = await rootOf(name, options).catch((error: unknown) => this.#assumeFolderExists(error))
      if (!exists) return undefined
    }

    // Find the folder that the link was made for, which may have new IDs by now.
    const linkedIds = source ? source.folderIds : await this.#inferFolderIds(name, options)
    if (!linkedIds) return undefined

    const current = await this.#identities.current(name, linkedIds, options)
    if (!current) return undefined

    const root = await rootOf(current.nameOrId, options)
    if (!root) return undefined

    // Check again, because another folder may have taken the name during the read.
    const afterRead = await this.#identities.current(name, current.ids, options)
    if (!afterRead) return undefined

    this.found = { name, folderIds: current.ids, life: undefined, isOwnValue: undefined }
    return root
  }

  /**
   * Handles a folder that cannot be read. A new link fails at once. A legacy link must not show the error of an
   * unrelated folder, so it goes on. If the folder turns out to be the link's own, the next read throws the error
   * again.
   */
  #assumeFolderExists(error: unknown): true {
    if (!this.#link) throw error
    return true
  }

  /**
   * For a new or legacy link: the IDs of the folder that has this name now. Empty if a legacy link was made for another
   * folder.
   */
  async #inferFolderIds(name: string, options: Abortable): Promise<readonly string[]> {
    const folders = this.#deps.folders()
    const legacyLink = this.#link

    const privateFolder = await folders.privateOf(name, options)
    if (privateFolder) {
      if (!legacyLink) return [privateFolder.id]

      // `hide` encrypts a CID for this folder. If that gives the stored CID, the link's content came from here.
      const isFromThisFolder = privateFolder.store.hide(legacyLink.shown!).equals(legacyLink.kept)
      if (isFromThisFolder) return [privateFolder.id]

      // Otherwise the link may have been made for a plain folder that was later converted into this private one. A
      // conversion adds a statement to the ledger of rights, so there must be one that is not older than the link.
      if (!this.#hasStatementSince(privateFolder.id, legacyLink.madeMs)) return []

      const convertedFolders = await folders.convertedNames(options)
      return convertedFolders.has(privateFolder.id) ? [privateFolder.id] : []
    }

    const openFolder = folders.get(name)
    if (openFolder && !legacyLink) return openFolder.ids

    const plainName = await this.#identities.plainName(name, options)
    const record = await folders.plainRecord(plainName, options)
    if (!legacyLink) return record?.ids ?? []

    // This plain folder is not the link's if the link's content is encrypted, or if the folder is newer than the link.
    const isEncrypted = legacyLink.kept !== undefined && !legacyLink.kept.equals(legacyLink.shown)
    return isEncrypted ? [] : idsMeantAt(legacyLink.madeMs, record)
  }

  /** Whether the ledger of rights has a statement about a private folder from this time or later. */
  #hasStatementSince(folderId: string, sinceMs: number): boolean {
    const statements = this.#deps.folders().private.deps.ledger.all()
    return statements.some((statement) => folderIdOf(statement) === folderId && sinceMs <= statement.atMs)
  }

  async #resolveName(
    names: NameResolvers['names'],
    typed: string,
    options: GetOptions,
  ): Promise<{ value: string | null }> {
    const name = typed.normalize('NFC')
    const link = this.#link
    const source = link?.source
    const isForThisName = source?.name === name && !source.folderIds
    if (link?.hasNameEnded || (source && !isForThisName)) return { value: null }

    // A new or legacy link has no source yet, so first check that the text means a name at all.
    if (!source) {
      const { value } = await names.get(typed, options)
      if (value === null || (await this.#mayHaveMeantFolder(name, value, options))) return { value: null }
    }

    const records = this.#deps.records()
    const found = await records.names.record(typed, options)
    const state = await this.#stateOf(name, found, options)
    if (link && hasNameEnded(link, state)) {
      await this.#deps.onNameEnded()
      return { value: null }
    }

    const life = source?.life ? checked(source.life, state) : lifeOf(state)
    const write = valueIn(life, found)
    if (!write?.value) return { value: null }

    const isOwnValue = write.author === records.members.self && write.atMs <= (link?.madeMs ?? Number.POSITIVE_INFINITY)
    this.found = { name, folderIds: undefined, life, isOwnValue: isOwnValue || undefined }
    return { value: textOf(write.value) }
  }

  /** Asks for the name's history only if the name has changed. */
  async #stateOf(name: string, found: Found, { signal }: Abortable): Promise<NameState> {
    const removalTimes = found.siblings.flatMap(({ value, atMs }) => (value ? [] : [atMs]))

    if (found.context !== this.#link?.source?.life?.version) {
      for await (const { value, at } of this.#deps.records().names.history(name, { r: 'one', signal }))
        if (value === null) removalTimes.push(Date.parse(at) || 0)
    }
    return { found, removedMs: Math.max(0, ...removalTimes), nowMs: Math.floor(this.#deps.clock.nowMs()) }
  }

  /** True for a legacy link that may have been made for a folder of this name. */
  async #mayHaveMeantFolder(name: string, value: string, options: Abortable): Promise<boolean> {
    const link = this.#link
    if (!link || link.source) return false

    // The name points to exactly what the link last showed, so nothing new is disclosed.
    if (value.trim() === String(link.shown)) return false

    const folders = this.#deps.folders()
    if (folders.private.all().some((folder) => folder.name === name)) return true

    return (await folders.plainRecord(name, options)) !== undefined
  }
}

/** A link from before potluck 0.9.0 knows only when it was made, and whether its last lookup found nothing. */
function hasNameEnded({ source, madeMs, wasGone }: StoredLink, state: NameState): boolean {
  if (source?.life) return hasEnded(source.life, state, madeMs)

  const isUnchanged = state.found.winner !== undefined && state.found.winner.atMs <= madeMs
  return state.removedMs > madeMs || (wasGone === true && !isUnchanged)
}
