// What to use instead of the commands of Kubo's RPC that potluck leaves out. Pure.
import * as commands from '../../../advice/commands.ts'
import type { Sentence } from '../../../base/suggestions.ts'

export const insteadOfDirectPins =
  'potluck has no direct pins: pin recursively, which is the same for a block without links'

/** By command, or by the first segments of several commands. */
const alternatives = new Map(
  Object.entries({
    config: `show and change settings with '${commands.config()}'`,
    bootstrap: `use '${commands.configBootstrap()}'`,
    pubsub: "use the topics of potluck's library",
    object: "use 'dag/get', 'dag/put' and the 'files' commands",
    dht: "use 'routing/findprovs', 'routing/findpeer' and 'routing/provide'",
    'pin/remote': `a cluster copies its pins to its members; see '${commands.status()}'`,
    shutdown: `use '${commands.stop()}'`,
  }),
)

/** Undefined if potluck has nothing in the place of this command. */
export function alternativeTo(command: string): Sentence | undefined {
  const [group = '', subgroup = ''] = command.split('/')
  return alternatives.get(`${group}/${subgroup}`) ?? alternatives.get(group)
}
