// Resolves a link's REF (the text that says what it shows) only through its *source*: the folder or name that the link
// was made for. The same text may later mean another folder, a name or a pin, which the link's visitors must not see.
// A link from before potluck 0.6.0 has no stored source, so its source is inferred.
import type { Abortable } from '../../base/abort.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { idsMeantAt } from '../../folders/registry/definitions.ts'
import { plainIdIn, typedIdOf } from '../../folders/registry/namesakes.ts'
import { folderIdOf, isPrivateId } from '../../network/rights/statement.ts'
import type { NameResolvers } from '../operations/refs.ts'
import type { Link, Source } from './link-table.ts'

/** A link that is stored. */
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

    // For a stored link, a folder that cannot be read yet counts as existing, so that its identity is checked below.
    // If it is another folder, nothing is found. If it is the right one, the second read throws the error again.
    const assumeExisting = (error: unknown): true => {
      if (!this.#link) throw error
      return true
    }
    const exists = source !== undefined || (await rootOf(name, options).catch(assumeExisting))
    if (!exists) return undefined

    const linkedIds = source ? source.folderIds : await this.#inferFolderIds(name, options)
    const current = linkedIds && (await this.#currentIdentity(name, linkedIds, options))
    if (!current) return undefined

    const root = await rootOf(current.route, options)

    // The folder may have been replaced while it was read.
    if (!root || !(await this.#currentIdentity(name, current.ids, options))) return undefined

    this.found = { name, folderIds: current.ids }
    return root
  }

  /** For a link without a source: the IDs of the folder that has this name now. Empty if it was made for another. */
  async #inferFolderIds(name: string, options: Abortable): Promise<readonly string[]> {
    const folders = this.#folders()
    const link = this.#link

    const privateFolder = await folders.privateOf(name, options)
    if (privateFolder) {
      // `hide` gives the encrypted CID. If that is the stored one, the link's content came from this folder.
      if (!link || privateFolder.store.hide(link.shown!).equals(link.kept)) return [privateFolder.id]

      // Otherwise the link may have been made for a plain folder that was later converted into this private one.
      const isConverted =
        this.#hasStatementSince(privateFolder.id, link.madeMs) &&
        (await folders.convertedNames(options)).has(privateFolder.id)
      return isConverted ? [privateFolder.id] : []
    }

    const openFolder = folders.get(name)
    if (openFolder && !link) return openFolder.ids

    const record = await folders.plainRecord(await this.#plainName(name, options), options)
    if (!link) return record?.ids ?? []

    const wasPrivate = link.kept !== undefined && !link.kept.equals(link.shown)
    return wasPrivate ? [] : idsMeantAt(link.madeMs, record)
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

    const isOtherOpen = openFolder !== undefined && !record?.ids.includes(openFolder.options.id)
    return isOtherOpen ? undefined : plainIdentity(id)
  }

  #privateIdentity(privateId: string): FolderIdentity | undefined {
    const privateFolders = this.#folders().private.all()
    const mayRead = privateFolders.some(({ id, access }) => id === privateId && access !== 'none')
    return mayRead ? { route: privateId, ids: [privateId] } : undefined
  }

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
    if (source && (source.folderIds || source.name !== name)) return { value: null }

    const read = await names.get(typed, options)
    if (read.value === null) return read
    if (await this.#mayHaveMeantFolder(name, read.value, options)) return { value: null }

    this.found = { name, folderIds: undefined }
    return read
  }

  /** True for a link from before potluck 0.6.0 that may have been made for a folder of this name. */
  async #mayHaveMeantFolder(name: string, value: string, options: Abortable): Promise<boolean> {
    const link = this.#link
    if (!link || link.source || value.trim() === String(link.shown)) return false

    const folders = this.#folders()
    if (folders.private.all().some((folder) => folder.name === name)) return true

    return (await folders.plainRecord(name, options)) !== undefined
  }
}
