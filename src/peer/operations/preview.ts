// Previews which data a membership change would move, without making the change. It parses the change as the user
// types it: `leave`, `forget=PEER` or `zone=NAME`.
import type { PreviewInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Change } from '../../content/pins/ports.ts'
import { type Config, parseSetting } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { ownZoneWarning } from '../home/zone-warnings.ts'
import type { Components } from '../node/assemble.ts'
import type { MachineNames } from '../node/machines.ts'
import { memberNamed } from '../node/membership.ts'

type Cluster = Pick<Components, 'members' | 'pins' | 'records'>

/** Throws REQUEST_INVALID, CONFIG_INVALID. Reads all pins of the cluster. */
export async function previewChange(
  cluster: Cluster,
  names: MachineNames,
  asked: string,
  options: Abortable,
): Promise<PreviewInfo> {
  const change = changeOf(cluster, names, asked)
  const preview = await cluster.pins.preview(change, options)

  const { kind, peer: peerId, ...zone } = change
  const warning = 'zone' in change && ownZoneWarning(cluster.members, change.zone)
  const strict = kind === 'forget' ? cluster.records.votes.stateWithout(peerId) : 'available'

  return {
    change: kind,
    peerId,
    ...zone,
    ...preview,
    ...(warning && { warning }),
    ...(strict !== 'available' && { strict }),
  }
}

function changeOf({ members }: Cluster, names: MachineNames, asked: string): Change {
  // Splits `forget=laptop` into its kind and value.
  const [, kind, value = ''] = /^(leave|forget|zone)(?:=(.*))?$/su.exec(asked) ?? []

  if (kind === 'leave' && value === '') return { kind, peer: members.self }
  if (kind === 'forget' && value) return { kind, peer: memberNamed(members, names, value).peer }
  if (kind === 'zone')
    return { kind, peer: members.self, zone: parseSetting('zone', value, '--preview') as Config['zone'] }

  throw new NodeError(
    'REQUEST_INVALID',
    `'${asked}' is not a change that can be previewed; use leave, forget=PEER or zone=NAME`,
  )
}
