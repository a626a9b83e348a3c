// Resolves a link's REF (the text that says what it shows) only through its *source*: the folder or name that the link
// was made for. For example, if the folder `photos` is removed and another one gets that name, visitors of a link to
// `photos/2024` must not see the new folder. Folders are therefore compared by their IDs.
//
// There are three cases. A link that is being created takes whatever its REF means now as its source. A stored link has
// its source. A *legacy* link, from before potluck 0.6.0, has none, so its source is inferred.
import type { Abortable } from '../../base/abort.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { idsMeantAt } from '../../folders/registry/definitions.ts'
import { plainIdIn, typedIdOf } from '../../folders/registry/namesakes.ts'
import { folderIdOf, isPrivateId } from '../../network/rights/statement.ts'
import type { NameResolvers } from '../operations/refs.ts'
import type { Link, Source } from './link-table.ts'

/** `shown` is the CID that the REF last resolved to. A `source` without `folderIds` is a name, not a folder. */
interface StoredLink extends Pick<Link, 'source' | 'shown' | 'madeMs'> {
  /** The CID under which the store keeps `shown`. The two differ for the encrypted content of a private folder. */
  kept: Link['shown']
}

interface FolderIdentity {
  /** The text that resolves to the folder: its name or its ID. */
  route: string
  ids: string[]
}

type FolderResolver = NonNullable<NameResolvers['folder']>

/** One resolution of a link's REF. */
export class SourceLookup {
  /** What the REF has resolved through. Undefined for a CID, an IPNS name or a pin. */
  found: Source | undefined
  readonly #folders: () => AllFolders
  readonly #link: StoredLink | undefined

  /** `link` is undefined while the link is being created. */
  constructor(folders: () => AllFolders, link: StoredLink | undefined) {
    this.#folders = folders
    this.#link = link
  }

  /** Wraps the resolvers of REFs, so that they find only this link's source. */
  readonly restrict = ({ folder, names, ipns, pinsLabeled }: NameResolvers): NameResolvers => ({
    ipns,
    folder: async (name, options) => folder && (await this.#resolveFolder(folder, name.normalize('NFC'), options)),
    names: { get: (name, options = {}) => this.#resolveName(names, name, options) },
    // A link to a pin is fixed to its CID when it is created.
    ...(pinsLabeled && !this.#link && { pinsLabeled }),
  })

  /** The root of the folder `name`, if that is the one that the link was made for. `rootOf` resolves any folder. */
  async #resolveFolder(
    rootOf: FolderResolver,
    name: string,
    options: Parameters<FolderResolver>[1],
  ): ReturnType<FolderResolver> {
    const source = this.#link?.source
    if (source && source.name !== name) return undefined

    if (!source) {
      // For a legacy link, go on to check the identity of a folder that cannot be read: its error must surface only if
      // it is the right folder, and then the read below throws it again.
      const assumeExisting = (error: unknown): true => {
        if (!this.#link) throw error
        return true
      }
      const exists = await rootOf(name, options).catch(assumeExisting)
      if (!exists) return undefined
    }

    // Find the folder that the link was made for, which may have new IDs by now.
    const linkedIds = source ? source.folderIds : await this.#inferFolderIds(name, options)
    if (!linkedIds) return undefined

    const current = await this.#currentIdentity(name, linkedIds, options)
    if (!current) return undefined

    const root = await rootOf(current.route, options)
    if (!root) return undefined

    // Check again, because another folder may have taken the name during the read.
    const afterRead = await this.#currentIdentity(name, current.ids, options)
    if (!afterRead) return undefined

    this.found = { name, folderIds: current.ids }
    return root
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
      // conversion after the link was made has left a statement in the ledger of rights since then.
      if (!this.#hasStatementSince(privateFolder.id, legacyLink.madeMs)) return []

      const convertedFolders = await folders.convertedNames(options)
      return convertedFolders.has(privateFolder.id) ? [privateFolder.id] : []
    }

    const openFolder = folders.get(name)
    if (openFolder && !legacyLink) return openFolder.ids

    const record = await folders.plainRecord(await this.#plainName(name, options), options)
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

  /**
   * The folder's present IDs, which change when it is made private, and the text that resolves to it. Undefined if it
   * was removed or merged into another, or this machine may no longer read it.
   */
  async #currentIdentity(
    name: string,
    ids: readonly string[],
    options: Abortable,
  ): Promise<FolderIdentity | undefined> {
    if (ids.length === 0) return undefined

    const privateId = ids.find(isPrivateId)
    if (privateId) return this.#privateIdentity(privateId)

    const folders = this.#folders()

    const isMeant = (id: string): boolean => ids.includes(id)
    // If a private folder has the same name, only the ID leads to the plain one.
    const hasNamesake = folders.private.all().some((folder) => folder.name === name)
    const plainIdentity = (id: string) => ({ route: hasNamesake ? typedIdOf(id) : name, ids: [...ids] })

    const openFolder = folders.plain.get(name)
    if (openFolder?.ids.some(isMeant)) return plainIdentity(openFolder.options.id)

    // The folder is not open here. Its record says whether it still exists, or has been made private.
    const record = await folders.plainRecord(await this.#plainName(name, options), options)
    const successor = record?.converted.find((conversion) => conversion.ids.some(isMeant))
    if (successor) return await this.#currentIdentity(name, [successor.to], options)

    const id = record?.ids.find(isMeant)
    if (id === undefined) return undefined

    // If an unrelated folder is open here under this name, reading by the name would give that folder's files.
    const isNameTaken = openFolder !== undefined && !record?.ids.includes(openFolder.options.id)
    return isNameTaken ? undefined : plainIdentity(id)
  }

  #privateIdentity(privateId: string): FolderIdentity | undefined {
    const privateFolders = this.#folders().private.all()
    const mayRead = privateFolders.some(({ id, access }) => id === privateId && access !== 'none')
    return mayRead ? { route: privateId, ids: [privateId] } : undefined
  }

  /** Converts a plain folder's ID, which users type as `plain-ID`, to its name. Any other text stays as it is. */
  async #plainName(typed: string, options: Abortable): Promise<string> {
    if (plainIdIn(typed) === undefined) return typed

    return (await this.#folders().plainName(typed, options)) ?? typed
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
