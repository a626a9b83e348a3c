// Invites a friend's machine, with a role invite for a storage machine in its own zone. On request it also makes
// folders private and turns on the rendezvous. It composes `invite`, `folder/set` and `config`.

import type { FriendPreview, Invited, InviteOptions, MemberInfo } from '../../../api/cluster.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { defaultZone } from '../../../core/member.ts'
import { disclosureOf, isRendezvous } from '../../../core/rendezvous.ts'
import { parseSetting } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import { requireMayGrant } from '../invited-folders.ts'

export async function previewFriend(peer: Peer, { signal }: Abortable): Promise<FriendPreview> {
  const folders: FriendPreview['folders'] = []

  for (const name of await plainFolders(peer, { signal })) {
    const preview = await peer.folders.set(name, { private: true, dryRun: true, signal }).then(
      ({ conversion }) => ({ conversion }),
      (error: unknown) => ({ why: sentenceOf(error) }),
    )
    signal?.throwIfAborted()
    folders.push({ name, ...preview })
  }

  const isOff = (await peer.config('rendezvous')).rendezvous === 'off'
  return { folders, ...(isOff && { disclosure: disclosureOf('public') }) }
}

async function plainFolders(peer: Peer, options: Abortable): Promise<string[]> {
  const folders = await Array.fromAsync(peer.folders.list(options))
  return folders.filter((folder) => !folder.private).map(({ id, name }) => id ?? name)
}

/** Validates the options, and returns the friend's zone. Throws REQUEST_INVALID and CONFIG_INVALID. */
export async function checkFriend(
  peer: Peer,
  { friend, rendezvous, hub, role = 'storage', zone, folders }: InviteOptions,
): Promise<string> {
  requireMayGrant({ friend, folders })
  if (friend === undefined)
    throw new NodeError('REQUEST_INVALID', "'convert' and 'rendezvous' can only be used with 'friend'")
  if (hub || role !== 'storage' || zone !== undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      "a friend's invite is for a storage machine in a zone named after the friend: do not give a role, zone or hub",
    )

  if (rendezvous !== undefined) parseSetting('rendezvous', rendezvous, 'invite')

  const friendZone = parseSetting('zone', friend, "the friend's name") as string
  const ownZone = String((await peer.config('zone')).zone)
  const onSiteZones = [defaultZone, ownZone.toLowerCase()]
  if (onSiteZones.includes(friendZone.toLowerCase()))
    throw new NodeError(
      'REQUEST_INVALID',
      `copies in zone '${friendZone}' would not count as off-site; choose another name`,
    )

  return friendZone
}

/**
 * Issues the role invite, and then makes folders private, which is irreversible. A failed conversion is only reported.
 */
export async function inviteFriend(peer: Peer, options: InviteOptions): Promise<Invited> {
  const { convert = false, rendezvous, expiresMs, signal, onProgress } = options
  const zone = await checkFriend(peer, options)

  const plainNames = await plainFolders(peer, { signal })
  const chosen = foldersToConvert(convert, plainNames)

  // If `rendezvous` is undefined, this only reads the setting.
  const usesRendezvous = (await peer.config('rendezvous', rendezvous)).rendezvous !== 'off'
  const invited = await peer.invite({ role: 'storage', zone, once: true, expiresMs, signal })

  const folders: NonNullable<Invited['folders']> = []
  for (const name of new Set([...plainNames, ...chosen])) {
    const isChosen = chosen.includes(name)
    const converting = isChosen ? peer.folders.set(name, { private: true, yes: true, signal, onProgress }) : undefined
    const failure = await converting?.then(
      () => undefined,
      (error: unknown) => sentenceOf(error),
    )
    signal?.throwIfAborted()

    if (failure === undefined) folders.push({ name, private: isChosen })
    else folders.push({ name, private: false, why: failure })
  }

  const members = usesRendezvous ? await Array.fromAsync(peer.members({ signal })) : []
  const withoutRendezvous = members.filter(lacksRendezvous).map(({ peerId }) => peerId)

  return { ...invited, folders, withoutRendezvous }
}

/** `convert` is true for all plain folders, false for none, or a list of names. */
function foldersToConvert(convert: InviteOptions['convert'], plainNames: string[]): string[] {
  if (convert === true) return plainNames
  if (!convert) return []
  if (Array.isArray(convert)) return convert

  throw new NodeError('REQUEST_INVALID', 'convert must be true, false or a list of folders')
}

function lacksRendezvous({ self, state, role, addresses }: MemberInfo): boolean {
  const isOtherReader = !self && state === 'joined' && role !== 'storage'
  return isOtherReader && !addresses.some(isRendezvous)
}
