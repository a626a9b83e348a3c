// Finds the *host* of a multipart upload: the member that has created it and stores its parts. An upload's ID contains
// a hash of its host. For listings, a record of each folder names the members that have ever hosted an upload.
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Channel } from '../../core/ports.ts'
import { count, list, message, peerId, row, type TypeOf, text } from '../../core/shapes.ts'
import { decoded } from '../../folders/bucket/formats.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import { invalid } from '../../folders/errors.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { levelIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Online } from '../node/online.ts'
import { isHostedBy, type Upload, type Uploads, uploadLimits } from './uploads.ts'

const recordPrefix = 'folder-uploads/'
const bounds = { bytesMax: limits.callBytesMax, refuse: invalid }
const listedUploadShape = row('upload', {
  id: text('ID', 64),
  key: text('key', bucketLimits.keyBytesMax),
  createdMs: count('time'),
})
const folderId = text('folder', limits.folderWriterCharactersMax)

const hostLists = message(list('list of members', peerId, limits.membersMax), bounds)
const listRequests = message(
  row('request', { ids: list('list of IDs', folderId, limits.recordSiblingsHeldMax) }),
  bounds,
)
const listAnswers = message(
  row('answer', { uploads: list('list of uploads', listedUploadShape, uploadLimits.uploadsMax) }),
  bounds,
)

export type ListedUpload = TypeOf<typeof listedUploadShape>

export interface UploadHostsDeps {
  uploads: () => Uploads
  needOnline: () => Online
}

export class UploadHosts {
  /** The S3 servers of this member. Any of them can answer a request that another member relays. */
  readonly servers = new Set<(channel: Channel) => Promise<void>>()
  readonly #deps: UploadHostsDeps
  /** The folders whose record names this member. */
  readonly #announcedFolders = new WeakSet<OpenFolder>()

  constructor(deps: UploadHostsDeps) {
    this.#deps = deps
  }

  /** Creates an upload on this member. Throws UPLOADS_FULL. */
  async create(folder: OpenFolder, key: string, note: Uint8Array, { signal }: Abortable): Promise<Upload> {
    const { log } = this.#deps.needOnline()

    // Only other members' listings need the record, so the upload can do without it.
    if (!this.#announcedFolders.has(folder))
      await this.#announce(folder, { signal }).catch(loggedUnlessAborted(log, 'announce an upload', signal))

    return await this.#deps.uploads().create(folder, key, note)
  }

  /** The other member that has this upload, if any member can have it. Throws QUORUM_UNAVAILABLE. */
  async hostOf(folder: OpenFolder, id: string, options: Abortable): Promise<PeerId | undefined> {
    const { members } = this.#deps.needOnline().components
    const isHost = (peer: PeerId): boolean => isHostedBy(id, peer)
    if (isHost(folder.self)) return undefined

    // The record may name a new member of which this one has not heard yet.
    const knownHost = members.members().find(({ peer }) => isHost(peer))
    const host = knownHost?.peer ?? (await this.#hosts(folder, options)).find(isHost)
    return host && this.#mayHost(folder, host) ? host : undefined
  }

  /** The uploads of all members, sorted by ID. Throws QUORUM_UNAVAILABLE if a member that may have some is silent. */
  async list(folder: OpenFolder, { signal }: Abortable): Promise<ListedUpload[]> {
    const { buckets, components } = this.#deps.needOnline()
    const request = listRequests.encode({ ids: folder.ids })

    const ask = async (peer: PeerId): Promise<readonly ListedUpload[]> => {
      if (peer === folder.self || !this.#mayHost(folder, peer)) return []
      try {
        return listAnswers.decode(await buckets.uploadLists.call(peer, request, { signal })).uploads
      } catch (error) {
        const haveItsUploadsExpired = components.pins.awayMs(peer) >= uploadLimits.idleMs
        if (haveItsUploadsExpired) return []
        throw silentHost(error)
      }
    }

    const hosts = await this.#hosts(folder, { signal })
    const others = await Promise.all(hosts.map(ask))
    return [...this.#deps.uploads().list(folder), ...others.flat()].sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  mayRead(folderId: string, peer: PeerId): boolean {
    const { ledger } = this.#deps.needOnline().components
    return !isPrivateId(folderId) || levelIn(ledger.state, folderId, peer) !== 'none'
  }

  /** Opens a stream to one of the host's `servers`. */
  connect(host: PeerId, options: Abortable): Promise<Channel> {
    return this.#deps.needOnline().buckets.openRelay(host, options)
  }

  readonly answerList: AnswerCall = async (bytes, from) => {
    const ids = listRequests.decode(bytes).ids.filter((id) => this.mayRead(id, from))
    const uploads = ids.flatMap((id) => this.#deps.uploads().list({ options: { id } }))
    return listAnswers.encode({ uploads })
  }

  readonly answerRelayed = async (channel: Channel): Promise<void> => {
    const [serve] = this.servers
    if (serve) await serve(channel)
    else channel.abort(new Error('this member does not serve S3'))
  }

  #mayHost({ options }: OpenFolder, peer: PeerId): boolean {
    const { members } = this.#deps.needOnline().components
    const isGone = members.member(peer)?.state === 'left' || members.formerPeers().includes(peer)
    return !isGone && this.mayRead(options.id, peer)
  }

  async #hosts({ ids, records }: OpenFolder, options: Abortable): Promise<PeerId[]> {
    const reads = await Promise.all(ids.map((id) => records.get(recordPrefix + id, options)))
    return [...new Set(reads.map(requireConclusive).flatMap(hostsIn))]
  }

  async #announce(folder: OpenFolder, { signal }: Abortable): Promise<void> {
    const key = recordPrefix + folder.options.id
    const found = acceptPartial(await folder.records.get(key, { signal }))
    const hosts = hostsIn(found)

    if (!hosts.includes(folder.self))
      await folder.records.put(key, hostLists.encode([...hosts, folder.self]), { context: found.context, signal })
    this.#announcedFolders.add(folder)
  }
}

function hostsIn({ siblings }: Found): PeerId[] {
  return [...new Set(siblings.flatMap(({ value }) => decoded(hostLists, value) ?? []))]
}

export function silentHost(cause: unknown): Error {
  const why = `a member that stores unfinished uploads does not answer; try again (${sentenceOf(cause)})`
  return new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause })
}
