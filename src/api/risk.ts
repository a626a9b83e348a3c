// The answer to "what would be lost if this machine died?". It is typed data; the CLI and the page turn it into
// sentences.
import type { PeerId } from '../core/peer.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, object, optional, type TypeOf, text, word } from './schema.ts'

const obstacle = object({
  reason: word(
    ['offline', 'copying', 'unproven', 'full', 'lean', 'untracked', 'plain', 'exposed', 'silent'],
    "offline: the machine does not answer; copying: its copy or its first verification is not complete; unproven: it may have a copy, but not a recently proven one; full: it has no room; lean: it has only the user's files, which never count; untracked: no machine that answers tracks the copies. Only for a zone: plain: it is a storage machine, and the folder is not private; exposed: its own report lists data without a proven copy; silent: it gave no report",
  ),
  peerId: optional(text<PeerId>()),
  machine: optional(text('machine name')),
})
export type Obstacle = TypeOf<typeof obstacle>

const finding = object({
  kind: word(
    [
      ...['files', 'versions', 'changes', 'unscanned', 'paused', 'unshareable', 'localChanges', 'staged'],
      ...['pins', 'names', 'records', 'encrypted', 'soleReader', 'soleAdmin', 'unchecked', 'remote', 'blockstore'],
      'ipnsKeys',
    ] as const,
    'docs/reference/risk.md describes each',
  ),
  severity: word(
    ['loss', 'unknown', 'access'],
    'loss: no other machine has a copy that counts; unknown: another machine may have a copy, but it is not proven; access: no data would be lost, but the right to read a folder or manage the cluster would',
  ),
  folder: optional(text()),
  count: count('number of files, versions, pins, names, records or blocks; 0 where that does not apply or is unknown'),
  bytes: count(),
  items: list(text(), 'paths, labels or names; at most `itemsMax`'),
  obstacles: list(obstacle, 'why there is no proven copy elsewhere; empty if no other machine is assigned'),
  why: optional(text('an error message')),
  unreadable: optional(flag('true for files that already cannot be read from any online machine')),
  kits: optional(list(text(), 'the IDs of the recovery kits that open the folder')),
  paper: optional(
    word(
      ['unprinted', 'outdated', 'unrecorded'],
      'unprinted: no recovery key was ever shown, and there is no kit; outdated: no kit has the present address of a machine that would survive; unrecorded: the key or kit is from an earlier release, which did not record whether it was printed',
    ),
  ),
})
export type RiskFinding = TypeOf<typeof finding>

const folder = object({
  name: text(),
  private: flag(),
  holders: list(text(), 'the surviving machines that have a proven copy of some or all of its data'),
  complete: flag('together, `holders` have all stored data of the folder; `findings` lists what would be lost even so'),
})
export type RiskFolder = TypeOf<typeof folder>

const report = object({
  peerId: text<PeerId>('for a zone, one of its machines'),
  machine: optional(text('machine name')),
  zone: optional(text('present if the report is about a zone')),
  machines: optional(list(text(), 'the machines that are lost with the zone')),
  self: flag('true if the report is about this peer, or its zone'),
  at: text('ISO 8601: when the check began'),
  verdict: word(['loss', 'unknown', 'access', 'nothing'], 'the highest severity among the findings'),
  findings: list(finding, 'the most severe first'),
  folders: optional(list(folder, 'the checked folders that this machine can read')),
  checked: object({ folders: count(), pins: count(), names: count() }),
  sampled: optional(
    object(
      { copies: count('copies of pins and block groups'), blocks: count() },
      'what surviving holders were asked to prove during the check; damage to other blocks is not noticed',
    ),
  ),
  itemsMax: count('the most items that a finding names'),
  proofAgeMs: count('a copy counts for this long after its last audit'),
})
export type RiskReport = TypeOf<typeof report>

export const risk = operation({
  path: 'risk',
  summary:
    'Report what would be lost if a machine or a zone were lost now, counting only proven copies on other machines',
  allows: 'read',
  needs: 'member',
  positional: positional<[machine?: string]>({
    machine: optional(text('machine name, peer ID or a suffix of the peer ID, or else a zone; default: this machine')),
  }),
  options: { zone: optional(text('a zone, even if a machine has the same name')) },
  result: report,
})
