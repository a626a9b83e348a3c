// Applies the answers of `potluck setup` to a peer. It uses only public operations, so the peer may be in another
// process. Each step first checks whether it is needed, so a setup that failed or was interrupted can be repeated.

import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { Joined } from '../../../api/cluster.ts'
import type { Peer } from '../../../api/operations.ts'
import type { SetupChange, SetupOptions, SetupResult } from '../../../api/setup.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { times } from '../../../core/times.ts'
import { decodeInvite } from '../../../network/p2p/secrets/invite.ts'
import { parseSetting } from '../../home/config.ts'
import { describeError, NodeError } from '../../home/errors.ts'
import { addFolder, type FolderQuestions, requireDirectory } from './folders.ts'

/**
 * Validates the answers without a peer. With `mayReceive`, a directory in `share` need not exist yet, since it may be
 * meant to receive one of the cluster's folders.
 */
export async function checkAnswers(
  { invite, name, presence, alerts, disk, share = [] }: SetupOptions,
  { mayReceive }: { mayReceive: boolean },
): Promise<void> {
  for (const [key, value] of Object.entries({ name, presence, 'alerts.url': alerts }))
    if (value !== undefined) parseSetting(key, value, 'setup')
  const decoded = invite === undefined ? undefined : decodeInvite(invite.trim())
  if (decoded && 'key' in decoded && decoded.key.kind === 'hub')
    throw new NodeError(
      'REQUEST_INVALID',
      `this invite is for a hub: run '${commands.join()}' and '${commands.startHub()}'`,
    )
  if (!Array.isArray(share)) throw new NodeError('REQUEST_INVALID', 'share must be a list of directories')
  if (share.length > 0 && isStorageTicket(invite))
    throw new NodeError('REQUEST_INVALID', 'this invite is for a storage machine, which has no folders of its own')
  if (disk !== undefined) await requireDirectory(disk, false)
  for (const path of share) await requireDirectory(path, mayReceive)
}

export function isStorageTicket(line: string | undefined): boolean {
  const invite = line !== undefined && decodeInvite(line.trim())
  return invite && 'role' in invite && invite.role === 'storage'
}

/** The peer IDs of the machines in an invite. Relays are left out. */
export function machinesIn(line: string): string[] {
  const { addresses, further = [] } = decodeInvite(line.trim())
  return [...addresses, ...further].map((address) => address.split('/p2p/').at(-1)!)
}

/** Whether the invite is from the cluster that the peer is in, or was forgotten by. */
export async function isOwnCluster(peer: Peer, line: string): Promise<boolean> {
  const { origin } = await peer.joinPreview({ line })
  // A running peer of an earlier release does not report `origin`.
  const members = origin ? [] : await Array.fromAsync(peer.members(), ({ peerId }) => peerId)
  const known = [...members, ...((await peer.config('bootstrap')).bootstrap as string[])]
  return (origin ?? 'other') !== 'other' || machinesIn(line).some((id) => known.some((one) => one.endsWith(id)))
}

export async function applyAnswers(
  peer: Peer,
  { invite, name, presence, disk, share = [], alerts, signal }: SetupOptions,
  clock: Clock,
  questions?: FolderQuestions,
): Promise<Pick<SetupResult, 'changed' | 'joined' | 'unconfirmed'>> {
  const changed: SetupChange[] = []
  const settings = await peer.config()
  const set = async (key: string, value: string | undefined): Promise<boolean> => {
    if (value === undefined || parseSetting(key, value) === settings[key]) return false
    await peer.config(key, value)
    return true
  }
  const joins = invite !== undefined && (await mustJoin(peer, invite, { clock, signal }))
  // Set these before joining, so that the cluster never relies on a sleeper's vote or sends copies to the wrong disk.
  if (await set('name', name)) changed.push({ what: 'name', value: name! })
  if (await set('presence', presence)) changed.push({ what: 'presence', value: presence! })
  if (disk !== undefined) changed.push(...(await addDisk(peer, await realpath(disk), signal)))
  const joined: Joined | false =
    joins &&
    (await peer.join(invite!, { signal }).catch((error: unknown) => {
      if (joins === 'try' && ['JOIN_UNREACHED', 'INVITE_INVALID'].includes(describeError(error).code))
        return false as const
      throw error
    }))
  if (await set('alerts.url', alerts)) {
    const value = URL.parse(alerts!)?.host
    const why = value && (await peer.alerts.test({ signal })).channels.find(({ channel }) => channel === 'url')?.why
    changed.push({ what: 'alerts', value: value ?? 'off', ...(why && { why }) })
  }
  for (const path of share)
    changed.push(
      ...(await addFolder(peer, await realpath(path).catch(() => resolve(path)), { clock, questions, signal })),
    )
  await peer.overview.setup({ step: 'done', signal })
  return { changed, ...(joined ? { joined } : joins && { unconfirmed: true }) }
}

/**
 * Whether to use the invite. A member joins again only if the invite grants more folders or the cluster does not accept
 * this machine, and never with an outdated secret. `try` means that no member answers: the caller attempts the join,
 * and tolerates a failure to connect. Throws IN_CLUSTER.
 */
async function mustJoin(
  peer: Peer,
  line: string,
  { clock, signal }: { clock: Clock; signal: AbortSignal | undefined },
): Promise<boolean | 'try'> {
  if ((await peer.joinPreview({ line, signal })).origin === 'outdated') return false
  const isOwn = await isOwnCluster(peer, line)
  // Poll for a while: a peer that has just started may not have learned yet that it was excluded.
  for (const untilMs = clock.monotonicMs() + times.welcomeMs; ; await sleep(clock, times.welcomeMs / 20, signal)) {
    const { findings = [], members = 0, network } = await peer.status({ signal })
    const isOutside = findings.some(({ cause }) => cause === 'excluded' || cause === 'unmet')
    if (!isOwn && (isOutside || members > 1 || network === 'open'))
      throw new NodeError(
        'IN_CLUSTER',
        `this machine has joined another cluster, and setup never leaves one; run '${isOutside ? commands.join('INVITE') : commands.leave()}' first, or use another --home`,
      )
    if (!isOwn || isOutside || (await grantsMore(peer, line, signal))) return true
    const others = (await Array.fromAsync(peer.members({ signal })).catch(() => [])).filter(({ self }) => !self)
    if (others.some(({ used }) => used !== null)) return false
    if (clock.monotonicMs() > untilMs) return others.length > 0 && 'try'
  }
}

/** Whether the invite grants a private folder that this machine cannot write yet. */
async function grantsMore(peer: Peer, line: string, signal: AbortSignal | undefined): Promise<boolean> {
  const invite = decodeInvite(line.trim())
  if (!('token' in invite) || !invite.grants) return false
  const folders = await Array.fromAsync(peer.folders.list({ signal }))
  return !invite.grants.every((end) => folders.some(({ id, readOnly }) => id?.endsWith(end) && !readOnly))
}

async function addDisk(peer: Peer, path: string, signal: AbortSignal | undefined): Promise<SetupChange[]> {
  for await (const known of peer.disks.list({ signal })) if (known.path === path && !known.home) return []
  const { known, home } = await peer.disks.add(path, { signal })
  return known && home ? [] : [{ what: 'disk', value: path }]
}
