// What a risk report is about: this machine, another member, or all machines of a zone.
// A name that matches both a machine and a zone means the machine.
import * as commands from '../../advice/commands.ts'
import { codeOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { siteOf, siteOfZone } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { NodeError } from '../home/errors.ts'
import { memberNamed } from '../node/membership.ts'
import type { Online } from '../node/online.ts'

export interface Subject {
  /** This machine comes first if it is among them. */
  peers: PeerId[]
  zone?: string
}

/** Throws REF_NOT_FOUND, and REQUEST_INVALID if the name is ambiguous or both a machine and a zone are given. */
export function subjectOf(
  online: Pick<Online, 'components' | 'machines'>,
  { machine, zone }: { machine: string | undefined; zone: string | undefined },
): Subject {
  const { members } = online.components

  if (zone !== undefined) {
    if (machine !== undefined) throw new NodeError('REQUEST_INVALID', 'name a machine or a zone, not both')

    const zoneSubject = zoneNamed(online, zone)
    if (!zoneSubject)
      throw new NodeError(
        'REF_NOT_FOUND',
        advise`no machine is in zone '${zone}'; '${commands.members()}' shows the zones`,
      )
    return zoneSubject
  }

  if (machine === undefined) return { peers: [members.self] }

  try {
    return { peers: [memberNamed(members, online.machines.names, machine).peer] }
  } catch (error) {
    const zoneSubject = codeOf(error) === 'REF_NOT_FOUND' && zoneNamed(online, machine)
    if (zoneSubject) return zoneSubject

    if (error instanceof NodeError && error.code === 'REF_NOT_FOUND') error.message += ', and their zones'
    throw error
  }
}

/** The machines of a zone. A storage machine with an unnamed zone could be anywhere, so it counts in every zone. */
export function zoneNamed({ components }: Pick<Online, 'components'>, name: string): Subject | undefined {
  const { members, ledger } = components
  const present = members.members().filter(({ state }) => state !== 'left')
  const named = present.find(({ zone }) => siteOfZone(zone) === siteOfZone(name))
  if (!named) return undefined

  const isInZone = ({ peer, zone }: (typeof present)[number]): boolean => {
    const site = siteOf({ zone, ...(ledger.roleOf(peer) === 'storage' && { isStorage: true }) })
    return site === undefined || site === siteOfZone(name)
  }
  const peers = present.filter(isInZone).map(({ peer }) => peer)

  // Move this machine to the front.
  peers.sort((a, b) => Number(b === members.self) - Number(a === members.self))

  return { peers, zone: named.zone }
}
