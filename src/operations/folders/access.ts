// Private folders as commands and programs use them: sharing one, granting and revoking access, and recovery.
// Each method checks its arguments, runs as one operation, and returns the shapes of the API.
import type { FolderInfo } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { CoreError } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { FoldersError } from '../../folders/errors.ts'
import type { ShareOptions } from '../../folders/folders.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import { addRecoveryKey, readersOf, setAccess } from '../../folders/private/access.ts'
import type { PrivateFolder } from '../../folders/private/private-folder.ts'
import { formatRecoveryKey, parseRecoveryKey, recoveryKeyOf } from '../../folders/private/recovery-key.ts'
import { searchLostFiles } from '../../folders/replication/lost-files.ts'
import { NodeError } from '../../home/errors.ts'
import { learnMachines } from '../../node/catch-up.ts'
import { memberNamed } from '../../node/membership.ts'
import type { Online } from '../../node/online.ts'
import { recoverFrom, recoveryIdentityOf } from '../../node/recovery.ts'
import { requireFlag } from './arguments.ts'
import type { FolderFilesDeps } from './files.ts'
import { timeOf } from './history.ts'

export interface AccessDeps extends Pick<FolderFilesDeps, 'operations' | 'needFolders'> {
  needOnline: () => Online
  /** The real path at which a folder may be opened. */
  placeOf: (path: string) => Promise<string>
  clock: Clock
  random: Random
  log: Log
}

export function folderAccess(deps: AccessDeps): Pick<PeerFolders, 'grant' | 'revoke' | 'key' | 'recover'> {
  const { operations, needOnline } = deps
  const change = (name: string, machine: string, level: 'write' | 'read' | 'none', options: Abortable) =>
    operations.run(options, async (signal) => {
      const { components } = needOnline()
      const folder = await needPrivate(deps, name, { signal })
      await learnMachines(needOnline(), [machine], { clock: deps.clock, signal })
      const peer = machineNamed(needOnline(), folder, machine, { isFormerAllowed: level === 'none' })
      if (level !== 'none' && components.ledger.roleOf(peer) === 'storage')
        throw new CoreError(
          'ROLE_REFUSED',
          `${machine} is a storage machine, which holds private folders without a grant and cannot read them; 'potluck role' makes it a member`,
        )
      if (level !== 'none') await components.pins.pool.upgrades.requireRoles('a private folder', { signal })
      const changed = await setAccess(components, folder, { peer, level, signal })
      return { name: folder.name, peerId: peer, changed, readers: shownReaders(needOnline(), folder.id) }
    })
  return {
    grant: async (name, machine, { readOnly, ...options } = {}) => {
      requireFlag('readOnly', readOnly)
      return await change(name, machine, readOnly ? 'read' : 'write', options)
    },
    revoke: (name, machine, options = {}) => change(name, machine, 'none', options),
    key: (name, options = {}) =>
      operations.run(options, async (signal) => {
        const folder = await needPrivate(deps, name, { signal })
        if (folder.access === 'none')
          throw new CoreError(
            'ROLE_REFUSED',
            `this machine no longer reads '${folder.name}', so its recovery key would not work; print one on a reader`,
          )
        return { name: folder.name, key: await ownRecoveryKey(needOnline(), folder.id) }
      }),
    recover: (key, path, { from, name, ...options } = { from: '' }) =>
      operations.run(options, (signal) => recover(deps, { key, path, from, name }, { ...options, signal })),
  }
}

/** Throws UPGRADE_NEEDED, FOLDER_EXISTS and ROLE_REFUSED. */
export async function sharePrivate({ needFolders, needOnline }: AccessDeps, wish: ShareOptions): Promise<OpenFolder> {
  await needOnline().components.pins.pool.upgrades.requireRoles('a private folder', wish)
  return await needFolders().createPrivate(wish, async ({ folders, id, name }) => {
    await ownRecoveryKey(needOnline(), id)
    return await folders.share({ ...wish, id, name })
  })
}

export function shownReaders({ components, machines }: Online, id: string): NonNullable<FolderInfo['readers']> {
  return readersOf(components, id).map(({ peer, access, hasRecoveryKey }) => {
    const machine = machines.names.get(peer)
    return { peerId: peer, ...(machine !== undefined && { machine }), access, recoveryKey: hasRecoveryKey }
  })
}

async function ownRecoveryKey({ host, components }: Online, id: string): Promise<string> {
  const key = recoveryKeyOf(host.signer, id)
  await addRecoveryKey(components, id, recoveryIdentityOf(key))
  return formatRecoveryKey(key)
}

async function needPrivate({ needFolders }: AccessDeps, name: string, options: Abortable): Promise<PrivateFolder> {
  const folders = needFolders()
  const folder = await folders.privateOf(name, options)
  if (folder) return folder
  if (!(await folders.isPlain(name, options))) folders.plain.need(name)
  throw new NodeError(
    'REQUEST_INVALID',
    `the folder '${name}' is not private: every member can read it, and it has no key`,
  )
}

function machineNamed(
  { components, machines }: Online,
  { id }: PrivateFolder,
  given: string,
  { isFormerAllowed }: { isFormerAllowed: boolean },
): PeerId {
  if (typeof given !== 'string') throw new NodeError('REQUEST_INVALID', 'say which machine')
  try {
    return memberNamed(components.members, machines.names, given).peer
  } catch (error) {
    // Revoking a forgotten reader ends its recovery key.
    const former = [...(components.ledger.state.folders.get(id)?.readers.keys() ?? [])]
    const found = former.find((peer) => peer === given || machines.names.get(peer) === given)
    if (!found || !isFormerAllowed) throw error
    return found
  }
}

async function recover(
  deps: AccessDeps,
  given: { key: string; path: string; from: string; name: string | undefined },
  options: NonNullable<Parameters<PeerFolders['key']>[1]>,
): ReturnType<PeerFolders['recover']> {
  const { needFolders, needOnline, clock } = deps
  const key = parseRecoveryKey(String(given.key))
  if (!given.from)
    throw new NodeError('REQUEST_INVALID', "say where the folder is held: --from and the holder's address")
  const path = await deps.placeOf(given.path)
  await needOnline().components.pins.pool.upgrades.requireRoles('a private folder', options)
  const { folder, altered } = await recoverFrom(
    { ...deps, folders: needFolders() },
    { ...options, key, address: given.from },
    { name: given.name, path },
  ).catch((error: unknown) => {
    if (codeOf(error) !== 'PROTOCOL_UNSUPPORTED') throw error
    throw new FoldersError(
      'RECOVERY_REFUSED',
      'that machine holds no private folder; try the address of another holder',
    )
  })
  const { state, store, disk, options: opened } = folder
  const recoveryKey = await ownRecoveryKey(needOnline(), opened.id)
  const absent = async (blocks: Parameters<Parameters<typeof searchLostFiles>[1]['absent']>[0]) =>
    blocks.filter((cid) => !store.has(cid))
  const lost = await searchLostFiles({ state, clock }, { absent, away: [] }, options)
  await disk.untilWritten?.(options)
  const { why, failure, missing } = disk.status()
  const unwritten = why ?? failure ?? (missing.files > (lost?.files ?? 0) ? missing.why : undefined)
  const { files = 0, bytes: size = 0, latestMs } = state.state.top ?? {}
  return {
    ...{ name: opened.name, path, files, size, altered, key: recoveryKey },
    ...(latestMs !== undefined && { changed: timeOf(latestMs) }),
    ...(unwritten !== undefined && { unwritten }),
    lostFiles: lost?.files ?? 0,
    lostVersions: lost?.versions ?? 0,
  }
}
