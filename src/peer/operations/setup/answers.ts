// Applies the answers of `potluck setup` to a peer. It uses only public operations, so the peer may be in another
// process. Each step first checks whether it is needed, so a setup that failed or was interrupted can be repeated.

import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { Peer } from '../../../api/operations.ts'
import type { SetupChange, SetupOptions, SetupResult } from '../../../api/setup.ts'
import type { Clock } from '../../../base/clock.ts'
import { advise } from '../../../base/suggestions.ts'
import { decodeInvite } from '../../../network/p2p/secrets/invite.ts'
import { parseSetting } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import { addFolder, type FolderQuestions, requireDirectory } from './folders.ts'
import { decideJoin, join } from './joining.ts'

/**
 * Validates the answers without a peer. With `mayReceive`, a directory in `share` need not exist yet, since it may be
 * meant to receive one of the cluster's folders.
 */
export async function checkAnswers(
  { invite, name, presence, alerts, disk, share = [] }: SetupOptions,
  { mayReceive }: { mayReceive: boolean },
): Promise<void> {
  const settings = { name, presence, 'alerts.url': alerts }
  for (const [key, value] of Object.entries(settings)) {
    if (value !== undefined) parseSetting(key, value, 'setup')
  }

  const decoded = invite === undefined ? undefined : decodeInvite(invite.trim())
  if (decoded && 'key' in decoded && decoded.key.kind === 'hub')
    throw new NodeError(
      'REQUEST_INVALID',
      advise`this invite is for a hub: run '${commands.join()}' and '${commands.startHub()}'`,
    )

  if (!Array.isArray(share)) throw new NodeError('REQUEST_INVALID', 'share must be a list of directories')
  if (share.length > 0 && isStorageInvite(invite))
    throw new NodeError('REQUEST_INVALID', 'this invite is for a storage machine, which has no folders of its own')

  if (disk !== undefined) await requireDirectory(disk, false)
  for (const path of share) await requireDirectory(path, mayReceive)
}

export function isStorageInvite(line: string | undefined): boolean {
  if (line === undefined) return false

  const invite = decodeInvite(line.trim())
  return 'role' in invite && invite.role === 'storage'
}

export async function applyAnswers(
  peer: Peer,
  { invite, name, presence, disk, share = [], alerts, signal }: SetupOptions,
  clock: Clock,
  questions?: FolderQuestions,
): Promise<Pick<SetupResult, 'changed' | 'joined' | 'unconfirmed'>> {
  const changed: SetupChange[] = []
  const settings = await peer.config()
  const setIfChanged = async (key: string, value: string | undefined): Promise<boolean> => {
    if (value === undefined || parseSetting(key, value) === settings[key]) return false

    await peer.config(key, value)
    return true
  }

  const joinDecision = invite === undefined ? 'skip' : await decideJoin(peer, invite, { clock, signal })

  // Set these before joining, so that the cluster never relies on the vote of a machine that is often off, and never
  // sends copies to the wrong disk.
  if (await setIfChanged('name', name)) changed.push({ what: 'name', value: name! })
  if (await setIfChanged('presence', presence)) changed.push({ what: 'presence', value: presence! })
  if (disk !== undefined) changed.push(...(await addDisk(peer, await realpath(disk), signal)))

  const joined = joinDecision === 'skip' ? undefined : await join(peer, invite!, { joining: joinDecision, signal })

  if (await setIfChanged('alerts.url', alerts)) changed.push(await testAlerts(peer, alerts!, signal))

  for (const given of share) {
    const path = await realpath(given).catch(() => resolve(given))
    changed.push(...(await addFolder(peer, path, { clock, questions, signal })))
  }

  await peer.overview.setup({ step: 'done', signal })

  if (joined) return { changed, joined }
  if (joinDecision === 'skip') return { changed }
  // The join was attempted, but no member answered.
  return { changed, unconfirmed: true }
}

/** Sends a test alert to the new URL. The result says why that failed, if it did. */
async function testAlerts(peer: Peer, url: string, signal: AbortSignal | undefined): Promise<SetupChange> {
  const host = URL.parse(url)?.host
  if (host === undefined) return { what: 'alerts', value: 'off' }
  if (host === '') return { what: 'alerts', value: host }

  const { channels } = await peer.alerts.test({ signal })
  const why = channels.find(({ channel }) => channel === 'url')?.why
  return { what: 'alerts', value: host, ...(why && { why }) }
}

async function addDisk(peer: Peer, path: string, signal: AbortSignal | undefined): Promise<SetupChange[]> {
  for await (const disk of peer.disks.list({ signal })) {
    if (disk.path === path && !disk.home) return []
  }

  const { known, home } = await peer.disks.add(path, { signal })
  const wasHomeDiskAlready = known && home
  return wasHomeDiskAlready ? [] : [{ what: 'disk', value: path }]
}
