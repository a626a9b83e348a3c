// The reading half of a bucket; buckets.ts adds the writes. Each read of objects first applies the writes that other
// members have committed to the folder. If reads without a majority are allowed, it may miss some.
import { Lru } from '../../base/lru.ts'
import { decoded, type LifecycleRule, lifecycleRules } from '../../folders/bucket/formats.ts'
import { infoOf, KeyVersions } from '../../folders/bucket/key-versions.ts'
import { expiryOf } from '../../folders/bucket/lifecycle.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import { documentOf, settingsOf } from '../../folders/bucket/tree.ts'
import type { Committer } from '../../folders/commits/committer.ts'
import type { Nodes } from '../../folders/map/nodes.ts'
import type { State } from '../../folders/map/types.ts'
import { mergeKeys, walkKeys } from '../../folders/objects/listing.ts'
import type { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { Indexed, ObjectIndex } from '../../folders/objects/object-index.ts'
import { versionsIn } from '../../folders/objects/rows.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Bucket, BucketOptions, ObjectInfo, ObjectVersion, Page } from './objects.ts'

/** The cache's size is counted in rules. One is added for each list, so that empty lists count too. */
const weightOf = (rules: readonly LifecycleRule[]): number => rules.length + 1
/** Caches lifecycle rules by the CID of the directory that stores them. Every GET and PUT needs them. */
const rulesCache = new Lru<string, readonly LifecycleRule[]>(10 * bucketLimits.rulesMax, weightOf)

export async function rulesOf(nodes: Nodes, state: State): Promise<readonly LifecycleRule[]> {
  const row = await nodes.row(state.bucket?.names, 'lifecycle')
  const directory = row?.below
  if (!directory) return []

  const cacheKey = directory.names.toString()
  let rules = rulesCache.get(cacheKey)
  if (!rules) {
    const document = await documentOf(nodes, state, 'lifecycle')
    rules = decoded(lifecycleRules, document) ?? []
  }

  rulesCache.set(cacheKey, rules)
  return rules
}

export class BucketReads {
  readonly folder: OpenFolder
  protected readonly nodes: Nodes
  protected readonly committer: Committer
  protected readonly signal: AbortSignal
  /** True once the folder's state has the settings of every commit from before this request. */
  protected isSynced = false
  readonly #index: ObjectIndex
  readonly #onMinorityRead: BucketOptions['onMinorityRead']

  constructor(objects: ObjectFolders, folder: OpenFolder, { signal, onMinorityRead }: BucketOptions) {
    this.folder = folder
    this.nodes = folder.state.nodes
    this.committer = objects.committerOf(folder)
    this.signal = signal
    this.#index = objects.indexOf(folder)
    this.#onMinorityRead = onMinorityRead
  }

  head: Bucket['head'] = async (key, versionId) => {
    await this.#sync()
    await this.folder.completeness.require(this.signal, key.split('/'))

    const versions = await KeyVersions.of(this.nodes, this.folder.state.state, key)
    const found = await versions.find(versionId)
    if (found) return infoOf(found)
    if (versions.settings.versioning) return undefined

    // A bucket that has never had versioning offers the folder's own file versions instead.
    return versionsIn(key, versions.place.row).find((version) => version.versionId === versionId)
  }

  findRecent: Bucket['findRecent'] = async (key, matches) => {
    await this.#sync()
    await this.folder.completeness.require(this.signal, key.split('/'))

    return await findRecent(await KeyVersions.of(this.nodes, this.folder.state.state, key), matches)
  }

  list: Bucket['list'] = async (query) => {
    await this.#updateIndex()

    const page: Page<ObjectInfo> = { items: [], prefixes: [], next: undefined }
    let after = query.after
    // The walk yields a string for a common prefix, and an index entry for an object.
    for (const entry of walkKeys((first) => this.#index.from('live', first), query)) {
      if (page.items.length + page.prefixes.length >= query.limit) return { ...page, next: { after } }

      if (typeof entry === 'string') {
        page.prefixes.push(entry)
        after = entry
      } else {
        page.items.push(entry.object())
        after = entry.key
      }
    }
    return page
  }

  versions: Bucket['versions'] = async ({ afterVersion, ...query }) => {
    await this.#updateIndex()
    const { state } = this.folder.state
    const { versioning } = await settingsOf(this.nodes, state)

    // Deleted keys have versions too. The index lists keys with S3 versions as `versioned`, and keys with the folder's
    // own file versions as `past`.
    const olderVersionsIndex = versioning ? 'versioned' : 'past'
    const seek = (first: Buffer): Iterable<Indexed> =>
      mergeKeys(this.#index.from('live', first), this.#index.from(olderVersionsIndex, first))

    const page: Page<ObjectVersion> = { items: [], prefixes: [], next: undefined }
    let nextPage: Page<ObjectVersion>['next'] = { after: query.after, ...(afterVersion && { afterVersion }) }
    const isFull = (): boolean => page.items.length + page.prefixes.length >= query.limit

    for (const entry of walkKeys(seek, query, { isInclusive: afterVersion !== undefined })) {
      if (typeof entry === 'string') {
        if (isFull()) return { ...page, next: nextPage }
        page.prefixes.push(entry)
        nextPage = { after: entry }
        continue
      }

      const versions = await KeyVersions.of(this.nodes, state, entry.key)
      const resumeAfter = entry.key === query.after ? afterVersion : undefined
      for await (const version of listedVersions(versions, resumeAfter)) {
        if (isFull()) return { ...page, next: nextPage }
        page.items.push(version)
        nextPage = { after: entry.key, afterVersion: version.versionId }
      }
    }
    return page
  }

  settings: Bucket['settings'] = async () => await settingsOf(this.nodes, await this.#syncIfNeeded())

  document: Bucket['document'] = async (name) => await documentOf(this.nodes, await this.#syncIfNeeded(), name)

  expiryOf: Bucket['expiryOf'] = async ({ key, sizeBytes, writtenMs, tags = [] }) => {
    const rules = await rulesOf(this.nodes, await this.#syncIfNeeded())
    const current = { rank: 0, isMarker: false, isOnlyVersion: false, noncurrentMs: undefined }
    const expiry = expiryOf(rules, { key, sizeBytes, writtenMs, tags, ...current })

    return expiry && { atMs: expiry.untilMs, ruleId: expiry.ruleId }
  }

  async #syncIfNeeded(): Promise<State> {
    return this.isSynced ? this.folder.state.state : await this.#sync()
  }

  /** Applies the committed writes. That needs a majority, unless the caller and the folder's read policy allow less. */
  async #sync(): Promise<State> {
    if (this.#onMinorityRead) {
      const consistency = await this.committer.reads.sync(this.signal)
      if (consistency !== 'linearizable') this.#onMinorityRead(consistency)
    } else {
      await this.committer.view.sync(this.signal)
    }

    this.isSynced = true
    return this.folder.state.state
  }

  async #updateIndex(): Promise<void> {
    await this.#sync()
    await this.folder.completeness.require(this.signal)
    if (!this.#index.isCurrent) await this.#index.update({ signal: this.signal })
  }
}

export async function findRecent(
  versions: KeyVersions,
  matches: (object: ObjectInfo) => boolean,
): Promise<ObjectInfo | undefined> {
  let leftCount: number = bucketLimits.recentVersions
  for await (const version of listedVersions(versions, undefined)) {
    if ('cid' in version && matches(version)) return version

    leftCount--
    if (leftCount === 0) break
  }
  return undefined
}

/** Yields a key's S3 versions, or the folder's own file versions if the bucket has never had versioning. */
export async function* listedVersions(versions: KeyVersions, after: string | undefined): AsyncGenerator<ObjectVersion> {
  if (versions.settings.versioning) {
    for await (const version of versions.all(after)) {
      yield { ...infoOf(version), isLatest: version.id === versions.latest?.id }
    }
    return
  }

  const all = versionsIn(versions.key, versions.place.row)
  // If `after` is undefined or not found, `findIndex` gives -1 and the listing starts with the first version.
  const start = all.findIndex(({ versionId }) => versionId === after) + 1
  for (const version of all.slice(start)) yield { ...version, isLatest: version === all[0] }
}
