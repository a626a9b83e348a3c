// Assembles a peer's folder operations, and the components through which programs and devices reach its folders.
import type { Peer, PeerFolders } from '../../../api/operations.ts'
import type { DiskSpace } from '../../../core/reserves.ts'
import { AccessKeys } from '../../access-keys/access-keys.ts'
import { ServedFolders } from '../../buckets/folders.ts'
import { Uploads } from '../../buckets/uploads.ts'
import { Devices } from '../../devices/devices.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { peerKits } from '../../kits/kits.ts'
import type { KitsDeps } from '../../kits/surveyed-kit.ts'
import { Mounts } from '../../mounts/mounts.ts'
import { Thumbnails } from '../../thumbnails/thumbnails.ts'
import { checkedPlace, peerFolders } from '../folders/folders.ts'
import type { PeerBase } from './base.ts'

export interface FolderParts {
  mounts: Mounts
  thumbnails: Thumbnails
  keys: AccessKeys
  folders: PeerFolders
  kits: Peer['kits']
  devices: Devices
  /** Folder access for protocol adapters such as S3 and WebDAV. */
  served: ServedFolders
  uploads: Uploads
}

interface FolderPartsDeps extends Pick<KitsDeps, 'findings'> {
  reading: Reading
  /** Called when the state of a mount changes. */
  onNews: () => void
}

export function assembleFolders(base: PeerBase, { reading, findings, onNews }: FolderPartsDeps): FolderParts {
  const { ports, state, operations, activities } = base
  const { home, store, environment, thumbnailCache, clock, random, log } = ports
  const { config, online, needOnline, needRecords, needFolders, collectSoon } = state

  const mounts = new Mounts({ home, store, environment, operations, online, needFolders, onNews, clock, random, log })
  const thumbnails = new Thumbnails({ home, reading, thumbnailCache, clock, log })
  const keys = new AccessKeys({ store, operations, needRecords, needFolders, clock, random })

  // `served`, `uploads` and `folders` need each other, so functions reach the ones that are built later.
  const uploading = () => ({ served, uploads })
  const folders = assembleFolderOperations(base, { reading, mounts, thumbnails, keys, uploading })
  const kits = assembleKits(base, { mounts, findings })
  const devices = new Devices({ home, store, keys, config, activity: activities.cluster, clock, random, log })

  const served: ServedFolders = new ServedFolders({
    home,
    store,
    operations,
    needOnline,
    needFolders,
    collectSoon,
    reading,
    folders,
    uploads: () => uploads,
    random,
  })
  const space = (neededBytes: number): Promise<DiskSpace> => served.diskSpace(neededBytes)
  const uploads: Uploads = new Uploads({ store, collectSoon, space, clock, random })

  return { mounts, thumbnails, keys, folders, kits, devices, served, uploads }
}

interface FolderOperationsDeps extends Pick<FolderParts, 'mounts' | 'thumbnails' | 'keys'> {
  reading: Reading
  uploading: () => Pick<FolderParts, 'served' | 'uploads'>
}

function assembleFolderOperations({ ports, state, operations }: PeerBase, deps: FolderOperationsDeps): PeerFolders {
  const { home, store, environment, linksOf, clock, random, log } = ports
  const { online, needOnline, needFolders, collectSoon } = state
  const { reading, mounts, thumbnails, keys, uploading } = deps

  return peerFolders({
    home,
    store,
    environment,
    linksOf,
    operations,
    online,
    needOnline,
    needFolders,
    collectSoon,
    reading,
    mounts: () => mounts,
    thumbnails,
    keys,
    uploading,
    placeOf: (path) => checkedPlace({ home, store, environment }, path),
    clock,
    random,
    log,
  })
}

function assembleKits(
  { ports, state, operations }: PeerBase,
  { mounts, findings }: Pick<FolderParts, 'mounts'> & Pick<KitsDeps, 'findings'>,
): Peer['kits'] {
  const { home, store, environment, flags, clock, random, log } = ports
  const { config, needOnline, needFolders } = state

  return peerKits({
    home,
    environment,
    flags,
    operations,
    config,
    needOnline,
    needFolders,
    mounts: () => mounts,
    findings,
    placeOf: (path) => checkedPlace({ home, store, environment }, path),
    clock,
    random,
    log,
  })
}
