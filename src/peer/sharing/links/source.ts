// Resolves a link's REF (the text that says what it shows) only through its *source*: the folder or name that the link
// was made for. For example, if the folder `photos` is removed and another one gets that name, visitors of a link to
// `photos/2024` must not see the new folder. Folders are therefore compared by their IDs.
//
// There are three cases. A link that is being created takes whatever its REF means now as its source. A stored link has
// its source. A *legacy* link, from before potluck 0.6.0, has none, so its source is inferred.
import type { Abortable } from '../../../base/abort.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { idsMeantAt } from '../../../folders/registry/definitions.ts'
import { folderIdOf } from '../../../network/rights/statement.ts'
import type { NameResolvers } from '../../ground/reading/refs.ts'
import { FolderIdentities } from './folder-identities.ts'
import type { Link, Source } from './link-table.ts'

/** `shown` is the CID that the REF last resolved to. A `source` without `folderIds` is a name, not a folder. */
interface StoredLink extends Pick<Link, 'source' | 'shown' | 'madeMs'> {
  /** The CID under which the store keeps `shown`. The two differ for the encrypted content of a private folder. */
  kept: Link['shown']
}

type FolderResolver = NonNullable<NameResolvers['folder']>

/** One resolution of a link's REF. */
export class SourceLookup {
  /** What the REF has resolved through. Undefined for a CID, an IPNS name or a pin. */
  found: Source | undefined
  readonly #folders: () => AllFolders
  readonly #identities: FolderIdentities
  readonly #link: StoredLink | undefined

  /** `link` is undefined while the link is being created. */
  constructor(folders: () => AllFolders, link: StoredLink | undefined) {
    this.#folders = folders
    this.#identities = new FolderIdentities(folders)
    this.#link = link
  }

  /** Wraps the resolvers of REFs, so that they find only this link's source. */
  readonly restrict = ({ folder, names, ipns, pinsLabeled }: NameResolvers): NameResolvers => {
    const restricted: NameResolvers = {
      ipns,
      folder: async (name, options) => {
        if (!folder) return undefined
        return await this.#resolveFolder(folder, name.normalize('NFC'), options)
      },
      names: { get: (name, options = {}) => this.#resolveName(names, name, options) },
    }

    // Only a new link may look up a pin, because a link to a pin is fixed to its CID when it is created.
    const isNewLink = !this.#link
    return pinsLabeled && isNewLink ? { ...restricted, pinsLabeled } : restricted
  }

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

    this.found = { name, folderIds: current.ids }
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
    const folders = this.#folders()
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
    const statements = this.#folders().private.deps.ledger.all()
    return statements.some((statement) => folderIdOf(statement) === folderId && sinceMs <= statement.atMs)
  }

  async #resolveName(
    names: NameResolvers['names'],
    typed: string,
    options: Abortable,
  ): Promise<{ value: string | null }> {
    const name = typed.normalize('NFC')
    const source = this.#link?.source
    const isForThisName = source?.name === name && !source.folderIds
    if (source && !isForThisName) return { value: null }

    const read = await names.get(typed, options)
    if (read.value === null) return read
    if (await this.#mayHaveMeantFolder(name, read.value, options)) return { value: null }

    this.found = { name, folderIds: undefined }
    return read
  }

  /** True for a legacy link that may have been made for a folder of this name. */
  async #mayHaveMeantFolder(name: string, value: string, options: Abortable): Promise<boolean> {
    const link = this.#link
    if (!link || link.source) return false

    // The name points to exactly what the link last showed, so nothing new is disclosed.
    if (value.trim() === String(link.shown)) return false

    const folders = this.#folders()
    if (folders.private.all().some((folder) => folder.name === name)) return true

    return (await folders.plainRecord(name, options)) !== undefined
  }
}
