// The entry point of the CLI. It registers the commands of src/cli/commands, runs the chosen one, and turns a thrown
// error into a message and an exit code.

import { Command, CommanderError } from 'commander'
import * as commands from '../advice/commands.ts'
import { stayAwake } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import { exitProcess } from '../base/exit.ts'
import { silentLog } from '../base/log.ts'
import { hasTicket } from '../core/input/pasted-message.ts'
import { describeError, exitCodes } from '../peer/home/errors.ts'
import { version } from '../peer/home/version.ts'
import { groupCommands } from './command-groups.ts'
import { registerAdd } from './commands/add.ts'
import { registerAlerts } from './commands/alerts.ts'
import { registerBench } from './commands/bench.ts'
import { registerCar } from './commands/car.ts'
import { registerCluster } from './commands/cluster.ts'
import { registerConfig } from './commands/config.ts'
import { registerDag } from './commands/dag.ts'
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
import { Interrupted } from './context.ts'
import { currentContext, exitHelp, type Register } from './define.ts'
import { whenLoaded } from './loaded.ts'
import { logNativeMessages } from './native-messages.ts'
import { escapeControls } from './output.ts'

/** Builds the root command with all its subcommands. */
export function program(): Command {
  const root = new Command('potluck')
    .description(
      'A content store that your own machines run together. It stores files by their CIDs, keeps verified copies of them, and synchronizes folders.',
    )
    .version(version, '--version', 'print the version')
    .option('--home <dir>', 'home directory (default: $POTLUCK_HOME or ~/.potluck)')
    .option('--json', 'print only JSON on stdout, one document per line')
    .option('--quiet', 'suppress progress and messages')
    .option('--verbose', 'show more detail, and peer IDs instead of machine names')
    .option('--timeout <time>', 'give up after this long, such as 30s or 5m')
    .addHelpText('after', `${gettingStarted}\n${exitHelp}`)
    .showHelpAfterError("(run with '--help' for the flags and examples)")
    .enablePositionalOptions(false)
    .exitOverride()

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

const gettingStarted = `
Getting started:
  potluck setup           answer a few questions; do the same on each machine
  potluck invite          print the invite that the next machine asks for
  potluck add PATH        store a file or directory, and print its CID
  potluck get CID         fetch it on any of the machines
  potluck start --open    run a peer, and set it up in a browser instead`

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

  whenLoaded(keepCompiled)
  // Keep working if the reader of stderr has closed the pipe.
  process.stderr.on('error', () => {})
  // The write that failed reports why. Without a listener, the process would crash first.
  process.stdout.on('error', () => {
    process.exitCode ||= exitCodes.failed
  })
  // A command reports a failed commit in its own words. `start` replaces this log with the peer's.
  logNativeMessages(silentLog, { takesLines: false })

  // Keep the event loop alive. Otherwise the process would exit while it only waits, as for a locked home directory.
  const mayEnd = stayAwake()
  try {
    await program().parseAsync(process.argv)
  } catch (error) {
    process.exitCode = report(error)
  } finally {
    mayEnd()
  }

  await flushMessages()
  // Exit explicitly once stdout is written. Commands close what they open, but a leaked handle would otherwise keep the
  // process running.
  if (process.stdout.writableLength === 0) exitProcess()
  process.stdout.once('drain', () => exitProcess())
}

/**
 * Waits until stderr is written: exiting discards queued output, which ends with the error message. An interrupted
 * command does not wait for a slow reader.
 */
async function flushMessages(): Promise<void> {
  const signal = currentContext()?.signal
  if (process.stderr.writableLength === 0 || signal?.aborted) return
  await new Promise((resolve) => {
    signal?.addEventListener('abort', resolve, { once: true })
    process.stderr.write('', resolve)
  })
}

function report(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage

  const current = currentContext()
  const reason = current?.signal.aborted ? current.signal.reason : error
  if (reason instanceof Interrupted) {
    current?.output.fail('interrupted', 'INTERRUPTED')
    return exitCodes.interrupted
  }

  const { exit, message, code, reasons } = describeError(reason)
  if (current) current.output.fail(message, code, reasons && { reasons })
  else process.stderr.write(`potluck: ${escapeControls(message)}\n`)

  if (code === 'INTERNAL' && process.env.POTLUCK_DEBUG) console.error(reason, codeOf(reason))
  return exit
}
