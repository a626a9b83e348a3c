// The flags that every command takes if it pins content: `add`, `import`, `pin add` and `dag put`.

import type { PinningOptions } from '../api/content.ts'
import type { DagPutOptions } from '../api/dag.ts'
import type { Output } from './output.ts'
import { keepFlags, keepOptions, maxSizeFlag, maxSizeOf, offloadFlag, replacesFlag, replacesOf } from './pin-text.ts'

export const pinFlags: [flag: string, explain: string][] = [
  ...keepFlags,
  offloadFlag,
  ['--label <text>', 'name the pin; default: the label of the pin that it replaces, or else the name of the file'],
  replacesFlag,
  maxSizeFlag,
]

export const namingFlags: [flag: string, explain: string][] = [
  ['--name <name>', 'set this name to the result, and keep it pinned only while the name points to it'],
  ['--if-version <version>', "with --name: only if this is the name's current version ('none': no value)"],
]

export function namingOptionsOf(flags: Record<string, unknown>): Pick<DagPutOptions, 'name' | 'ifVersion'> {
  return { name: flags.name as string | undefined, ifVersion: flags.ifVersion as string | undefined }
}

export const publicFlag: [flag: string, explain: string] = [
  '--public',
  'in a cluster: fetch from the open network, whose peers learn the CID; it publishes nothing',
]

/** `count` is the number of arguments that the command pins. Throws REQUEST_INVALID, SIZE_INVALID and TIME_INVALID. */
export function pinOptionsOf(flags: Record<string, unknown>, output: Output, count = 1): PinningOptions {
  return {
    ...keepOptions(flags, output),
    offload: flags.offload as true | undefined,
    label: flags.label as string | undefined,
    ...replacesOf(flags, count),
    ...maxSizeOf(flags),
  }
}
