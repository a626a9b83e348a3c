// Applies the answers of `potluck setup` to a peer. It uses only public operations, so the peer may be in another
// process. Each step first checks whether it is needed, so a setup that failed or was interrupted can be repeated.

import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { Joined } from '../../../api/cluster.ts'
import type { Peer } from '../../../api/operations.ts'
import type { SetupChange, SetupOptions, SetupResult } from '../../../api/setup.ts'
import type { Abortable } from '../../../base/abort.ts'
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
  const settings = { name, presence, 'alerts.url': alerts }
  for (const [key, value] of Object.entries(settings)) {
    if (value !== undefined) parseSetting(key, value, 'setup')
  }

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
  if (line === undefined) return false

  const invite = decodeInvite(line.trim())
  return 'role' in invite && invite.role === 'storage'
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
  const bootstrap = (await peer.config('bootstrap')).bootstrap as string[]
  if (origin && origin !== 'other') return true

  const knownMachines = [...members, ...bootstrap]
  return machinesIn(line).some((id) => knownMachines.some((entry) => entry.endsWith(id)))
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
  return joinDecision === 'skip' ? { changed } : { changed, unconfirmed: true }
}

/** Sends a test alert to the new URL. The result says why that failed, if it did. */
async function testAlerts(peer: Peer, url: string, signal: AbortSignal | undefined): Promise<SetupChange> {
  const host = URL.parse(url)?.host
  if (!host) return { what: 'alerts', value: host ?? 'off' }

  const { channels } = await peer.alerts.test({ signal })
  const why = channels.find(({ channel }) => channel === 'url')?.why
  return { what: 'alerts', value: host, ...(why && { why }) }
}

/** `try` means that no member answers: the join is attempted, and a failure to connect is tolerated. */
type JoinDecision = 'join' | 'try' | 'skip'

function join(
  peer: Peer,
  line: string,
  { joining, signal }: Abortable & { joining: JoinDecision },
): Promise<Joined | undefined> {
  return peer.join(line, { signal }).catch((error: unknown) => {
    const { code } = describeError(error)
    const isUnreached = code === 'JOIN_UNREACHED' || code === 'INVITE_INVALID'
    if (joining === 'try' && isUnreached) return undefined

    throw error
  })
}

/**
 * Whether to use the invite. A member joins again only if the invite grants more folders or the cluster does not accept
 * this machine, and never with an outdated secret. Throws IN_CLUSTER.
 */
async function decideJoin(
  peer: Peer,
  line: string,
  { clock, signal }: Abortable & { clock: Clock },
): Promise<JoinDecision> {
  const { origin } = await peer.joinPreview({ line, signal })
  if (origin === 'outdated') return 'skip'

  const isOwn = await isOwnCluster(peer, line)
  const untilMs = clock.monotonicMs() + times.welcomeMs

  if (!isOwn) {
    const { isOutside, hasJoined } = await standingOf(peer, signal)
    if (hasJoined) throw inOtherCluster({ isOutside })
    return 'join'
  }

  // Poll until a member answers: a peer that has just started may not have learned yet that it was excluded.
  for (;;) {
    const { isOutside } = await standingOf(peer, signal)
    if (isOutside || (await grantsMore(peer, line, signal))) return 'join'

    const all = await Array.fromAsync(peer.members({ signal })).catch(() => [])
    const others = all.filter(({ self }) => !self)
    // The disk usage (`used`) is known only for a member that has answered.
    const hasAnswer = others.some(({ used }) => used !== null)
    if (hasAnswer) return 'skip'
    if (clock.monotonicMs() > untilMs) return others.length > 0 ? 'try' : 'skip'

    await sleep(clock, times.welcomeMs / 20, signal)
  }
}

interface Standing {
  /** Its cluster has excluded this machine, or this machine has not met any of the members yet. */
  isOutside: boolean
  /** This machine has joined a cluster or the open network, whether or not it is accepted there. */
  hasJoined: boolean
}

async function standingOf(peer: Peer, signal: AbortSignal | undefined): Promise<Standing> {
  const { findings = [], members = 0, network } = await peer.status({ signal })
  const isOutside = findings.some(({ cause }) => cause === 'excluded' || cause === 'unmet')

  return { isOutside, hasJoined: isOutside || members > 1 || network === 'open' }
}

function inOtherCluster({ isOutside }: { isOutside: boolean }): NodeError {
  const command = isOutside ? commands.join('INVITE') : commands.leave()

  return new NodeError(
    'IN_CLUSTER',
    `this machine has joined another cluster, and setup never leaves one; run '${command}' first, or use another --home`,
  )
}

/** Whether the invite grants a private folder that this machine cannot write yet. */
async function grantsMore(peer: Peer, line: string, signal: AbortSignal | undefined): Promise<boolean> {
  const invite = decodeInvite(line.trim())
  if (!('token' in invite) || !invite.grants) return false

  const folders = await Array.fromAsync(peer.folders.list({ signal }))
  const isWritable = (idSuffix: string): boolean =>
    folders.some(({ id, readOnly }) => id?.endsWith(idSuffix) && !readOnly)

  return !invite.grants.every(isWritable)
}

async function addDisk(peer: Peer, path: string, signal: AbortSignal | undefined): Promise<SetupChange[]> {
  for await (const disk of peer.disks.list({ signal })) {
    if (disk.path === path && !disk.home) return []
  }

  const { known, home } = await peer.disks.add(path, { signal })
  return known && home ? [] : [{ what: 'disk', value: path }]
}
