// The entry point of the CLI. It registers the commands of src/cli/commands, and runs the chosen one.

import type { Command } from 'commander'
import * as commands from '../advice/commands.ts'
import { hasTicket } from '../core/input/pasted-message.ts'
import { groupCommands } from './command-groups.ts'
import { registerAdd } from './commands/add.ts'
import { registerAlerts } from './commands/alerts.ts'
import { registerBench } from './commands/bench.ts'
import { registerCar } from './commands/car.ts'
import { registerCluster } from './commands/cluster.ts'
import { registerConfig } from './commands/config.ts'
import { registerDag } from './commands/dag.ts'
import { registerDeny } from './commands/deny.ts'
import { registerDir } from './commands/dir.ts'
import { registerDisks } from './commands/disks.ts'
import { registerFolders } from './commands/folders.ts'
import { registerIpns } from './commands/ipns.ts'
import { registerKeys } from './commands/keys.ts'
import { registerKits } from './commands/kits.ts'
import { registerLinks } from './commands/links.ts'
import { registerMembers } from './commands/members.ts'
import { registerMounts } from './commands/mounts.ts'
import { registerNames } from './commands/names.ts'
import { registerOverview } from './commands/overview.ts'
import { registerPins } from './commands/pins.ts'
import { registerPublish } from './commands/publish.ts'
import { registerRead } from './commands/read.ts'
import { registerRisk } from './commands/risk.ts'
import { registerSecret } from './commands/secret.ts'
import { registerSend } from './commands/send.ts'
import { registerSetup } from './commands/setup.ts'
import { registerShell } from './commands/shell.ts'
import { registerSim } from './commands/sim.ts'
import { registerStart } from './commands/start.ts'
import { registerService } from './commands/start-at-boot.ts'
import { registerStatus } from './commands/status.ts'
import { registerStop } from './commands/stop.ts'
import { registerUi } from './commands/ui.ts'
import { registerUpkeep } from './commands/upkeep.ts'
import { registerWait } from './commands/wait.ts'
import type { Register } from './define.ts'
import { discardNativeMessages } from './native-messages.ts'
import { rootCommand, run } from './run.ts'

/** Builds the root command with all its subcommands. */
export function program(): Command {
  const root = rootCommand()
  const registers: Register[] = [
    registerSetup,
    registerStart,
    registerStop,
    registerAdd,
    registerRead,
    registerPins,
    registerUpkeep,
    registerDisks,
    registerCar,
    registerDag,
    registerDir,
    registerNames,
    registerIpns,
    registerFolders,
    registerMounts,
    registerSend,
    registerLinks,
    registerPublish,
    registerDeny,
    registerKeys,
    registerKits,
    registerCluster,
    registerSecret,
    registerMembers,
    registerStatus,
    registerAlerts,
    registerWait,
    registerRisk,
    registerOverview,
    registerConfig,
    registerUi,
    registerService,
    registerShell,
    registerBench,
    registerSim,
  ]
  for (const register of registers) register(root)

  groupCommands(root)
  root.configureOutput({ outputError: (text, write) => write(omittedCommandError(root) ?? text) })
  return root
}

/** Returns the usage error for a bare ticket, or a subcommand of `folder` without `folder`, such as `potluck share`. */
function omittedCommandError(root: Command): string | undefined {
  const [typed = ''] = root.args
  if (hasTicket(typed)) return `error: a ticket is not a command\n(Did you mean '${commands.get('TICKET')}'?)\n`

  const hasTyped = (parent: Command) => parent.commands.some((command) => command.name() === typed)
  const folder = root.commands.find((command) => command.name() === 'folder')!
  if (hasTyped(root) || !hasTyped(folder)) return undefined

  return `error: unknown command '${typed}'\n(Did you mean '${commands.folder(typed)}'?)\n`
}

/**
 * Runs the command line of this process and sets its exit code. `keepCompiled` is called once the command has loaded
 * its modules.
 */
export async function main(keepCompiled = () => {}): Promise<void> {
  const [flag, role = ''] = process.argv.slice(2)
  const isChildOfBenchmark = flag === '--bench-role' && process.channel !== undefined
  if (isChildOfBenchmark) {
    const { playRole } = await import('../lab/bench/roles.ts')
    return await playRole(role)
  }

  // `start` replaces this with the peer's log.
  discardNativeMessages()
  await run(program(), keepCompiled)
}
