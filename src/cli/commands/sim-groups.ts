// `potluck sim groups`: measures the cost of placement, audits and metadata for content with very many groups. This
// file reads the flags and prints the result.
import { limits } from '../../core/limits.ts'
import { formatSize } from '../../core/units.ts'
import type { GroupsCost } from '../../lab/sim/scale/groups.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Output } from '../output.ts'
import { wholeNumber } from './sim-lookup.ts'
import { gauge } from './sim-scale.ts'

export const groupsFlags: [flag: string, explain: string][] = [
  ['--groups <count>', 'groups: number of groups of 1 GiB (default 100000)'],
]

/** Three copies must be possible after one member is lost. */
const membersLeast = 4
/** Simulating more groups would take several gigabytes of memory. */
const groupsMost = 500_000

export async function simGroups(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { simulateGroups } = await import('../../lab/sim/scale/groups.ts')

  const number = (flag: string, fallback: string) => wholeNumber(flag)((flags[flag] as string | undefined) ?? fallback)
  const groups = number('groups', '100000')
  const members = number('members', '50')
  const seed = number('seed', '1')

  if (members < membersLeast || members > limits.membersMax)
    throw new NodeError('REQUEST_INVALID', `--members must be ${membersLeast} to ${limits.membersMax}, not ${members}`)
  if (groups < members || groups > groupsMost)
    throw new NodeError(
      'REQUEST_INVALID',
      `--groups must be ${members} (one per member) to ${groupsMost}, not ${groups}`,
    )

  const cost = await simulateGroups({ groups, members, seed, signal, gauge })
  await output.result(cost, linesOf(cost).join('\n'))
}

function linesOf({ repair, audit, folder, ...cost }: GroupsCost): string[] {
  return [
    `${formatSize(cost.contentBytes)} in ${cost.groups} groups, with 3 copies on ${cost.members} members`,
    `placing all groups: ${cost.planCpuSeconds.toFixed(1)} s of CPU on all members together; the fullest member holds ${cost.fullest.toFixed(2)} times the mean`,
    `after losing one member: ${cost.replanCpuSeconds.toFixed(1)} s of CPU; ${repair.newCopies} new copies for ${repair.lostCopies} lost ones, from ${repair.sources} members to ${repair.targets}, at most ${repair.mostCopies} to one`,
    `audits per member and day: ${formatSize(audit.sampledBytes)} of samples (local or fetched), ${formatSize(audit.readBytes)} read for proofs, ${formatSize(audit.messageBytes)} of messages`,
    `metadata per member: ${formatSize(cost.recordBytes)} of records, ${formatSize(cost.manifestBytes)} of manifests`,
    `as one folder, on each machine that opens it: ${formatSize(folder.manifestBytes)} of manifests, ${formatSize(folder.indexBytes)} of memory for the block index`,
  ]
}
