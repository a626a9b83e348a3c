// Runs a command line: declares the flags of all commands, and turns a thrown error into a message and an exit code.

import { Command, CommanderError } from 'commander'
import { stayAwake } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import { exitProcess } from '../base/exit.ts'
import { describeError, exitCodes } from '../peer/home/errors.ts'
import { version } from '../peer/home/version.ts'
import { Interrupted } from './context.ts'
import { currentContext, exitHelp } from './define.ts'
import { whenLoaded } from './loaded.ts'
import { escapeControls } from './output.ts'

const gettingStarted = `
Getting started:
  potluck setup           answer a few questions; do the same on each machine
  potluck invite          print the invite that the next machine asks for
  potluck add PATH        store a file or directory, and print its CID
  potluck get CID         fetch it on any of the machines
  potluck start --open    run a peer, and set it up in a browser instead`

/** The root command, without subcommands. */
export function rootCommand(): Command {
  return new Command('potluck')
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
}

/** Runs the command line of this process with `program`, and exits. */
export async function run(program: Command, keepCompiled: () => void): Promise<void> {
  whenLoaded(keepCompiled)
  // Keep working if the reader of stderr has closed the pipe.
  process.stderr.on('error', () => {})
  // The write that failed reports why. Without a listener, the process would crash first.
  process.stdout.on('error', () => {
    process.exitCode ||= exitCodes.failed
  })

  // Keep the event loop alive. Otherwise the process would exit while it only waits, as for a locked home directory.
  const mayEnd = stayAwake()
  try {
    await program.parseAsync(process.argv)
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
