// Builds the evidence of a healthy machine, with overrides.
import { mergeConfig } from '../../../../src/peer/home/config.ts'

export const evidenceOf = ({ settings = {}, machines = [], folders = [], ...changed } = {}) => ({
  settings: mergeConfig(settings, {}),
  self: 'self',
  machines: machines.map((one) => ({ name: one.peer, watchedMs: 0, reported: [], ...one })),
  folders: folders.map((one) => ({ id: 'f1', suspects: 0, massChanges: [], ...one })),
  ...{ isolatedMs: 0, content: [], disks: [], rotten: 0, hasLostCatalog: false, listed: new Set() },
  ...changed,
})
