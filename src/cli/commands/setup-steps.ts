// The steps and messages of `potluck setup`. If no peer is running, the command runs one in its own process until the
// answers are applied, so that a wrong invite or directory fails before a service is installed. A service that starts
// with a `session` stops at logout, unless systemd's *lingering* is enabled for the user.

import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { Status } from '../../api/peer.ts'
import type { SetupChange, SetupOptions, SetupResult } from '../../api/setup.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { CodedError } from '../../base/errors.ts'
import { times } from '../../core/times.ts'
import { lingerWarning } from '../../peer/autostart/autostart.ts'
import { readSettings } from '../../peer/home/config.ts'
import { NodeError, RelayedError } from '../../peer/home/errors.ts'
import { chooseFreePorts } from '../../peer/home/free-ports.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { isTaken } from '../../peer/home/lock.ts'
import { reachHome } from '../../peer/operations/open.ts'
import { applyAnswers, checkAnswers, isStorageInvite } from '../../peer/operations/setup/answers.ts'
import { secondHome } from '../../peer/operations/setup/second-home.ts'
import { agrees, hasTerminal } from '../agree.ts'
import type { Context } from '../context.ts'
import { oneLine } from '../output.ts'
import { readInvite } from '../read-invite.ts'
import { offerKitForShared } from './first-kit.ts'
import { folderQuestions, offerGranted } from './folder-questions.ts'
import { agreeToRendezvous, agreeToShare, sayJoined } from './join.ts'
import { askForAnswers } from './setup-questions.ts'
import { installService, sayPorts, startService } from './start-at-boot.ts'
import { showStatus } from './status.ts'

type Applied = Omit<SetupResult, 'service'>

export async function setUp(context: Context, flags: SetupOptions): Promise<void> {
  await context.useHomeOfSudoUser()
  const owner = await context.autostart.otherOwner()
  if (owner)
    throw new NodeError(
      'REQUEST_INVALID',
      `${context.home.path} is for ${owner.name}: run '${commands.setup()}' as that user, without sudo`,
    )

  const isNew = (await context.home.readSecret('cluster.key')) === undefined
  const invite = flags.invite === undefined ? undefined : (await readInvite([flags.invite], context)).line
  const share = flags.share?.map(absolutePath)
  const disk = flags.disk && absolutePath(flags.disk)
  const given = { ...flags, invite, share, disk }
  await checkAnswers(given, { mayReceive: !isNew || invite !== undefined })

  if (isNew) await warnOfSystemService(context)
  const answers = hasTerminal() ? await askForAnswers(context, given, { isNew }) : given

  const applied = await apply(context, { ...answers, signal: context.signal }).catch((error: unknown) => {
    if (error instanceof CodedError || error instanceof RelayedError)
      context.output.say('the setup is not finished; run it again once the error below is fixed')
    throw error
  })

  const wantsService = flags.service !== false
  if (wantsService) await ensureService(context, isStorageInvite(answers.invite))
  const service = wantsService && { service: await context.autostart.status() }

  const status = await settledStatus(context)
  await showStatus(context, { ...status, ...applied, ...service })
}

function absolutePath(path: string): string {
  // An empty argument, such as an unset shell variable, must not resolve to the working directory.
  return path === '' ? '' : resolve(expandPath(path))
}

/**
 * Warns, and asks whether to continue, if a system service uses another home directory. Before 0.4.0, 'sudo potluck
 * service install' used root's home directory, which may therefore have all of this user's data.
 */
async function warnOfSystemService({ autostart, home, output, signal }: Context): Promise<void> {
  const other = await autostart.otherSystemHome()
  if (other === undefined) return
  output.say(
    `warning: this machine runs potluck already, as a system service with the home directory ${other}; to set that one up, run '${commands.inHome(other, commands.setup())}' as its owner`,
  )
  if ((await agrees(`Set up a separate peer in ${home.path}?`, signal)) === false)
    throw new NodeError('REQUEST_INVALID', 'nothing was changed')
}

/** `second` is true once the context has switched to a second home directory, for a friend's copies. */
async function apply(context: Context, answers: SetupOptions, { second = false } = {}): Promise<Applied> {
  const { home, output, signal } = context
  const mayChoosePorts = !(await isTaken(home)) && !(await context.autostart.installed())
  if (mayChoosePorts) sayPorts(output, await chooseFreePorts(home))

  const isNew = (await home.readSecret('cluster.key')) === undefined
  await using peer = await context.anyPeer('setup', { online: true })

  const friendsHome = second ? undefined : await secondHome(peer, home, answers, reachHome)
  if (friendsHome) {
    output.say(
      `your own cluster stays as it is. Your friend's copies are stored in a second home directory: '${commands.inHome(friendsHome.path, commands.status())}' shows it`,
    )
    context.home = friendsHome
    return await apply(context, answers, { second: true })
  }

  if (answers.invite !== undefined) {
    await agreeToShare({ peer, output, signal }, answers.invite)
    await agreeToRendezvous({ peer, output, signal }, answers.invite)
  }
  const questions = hasTerminal() ? folderQuestions({ peer, output, signal }) : undefined
  const applied = await applyAnswers(peer, answers, systemClock, questions)

  output.names = new Map(Object.entries(await peer.machines()))
  sayMembership(output, applied, { isNew, hasInvite: answers.invite !== undefined })

  const { changed, joined } = applied
  if (joined) {
    await sayJoined({ peer, output, signal }, joined, context.customHome)
    changed.push(...(await offerGranted({ peer, output, signal })))
  }
  for (const change of changed) output.say(oneLine(changeText(change)))
  if (questions) await offerKitForShared({ peer, output, signal }, changed)

  return { home: home.path, second, ...applied }
}

/** Says which cluster this machine is in now. */
function sayMembership(
  output: Context['output'],
  { joined, unconfirmed }: Pick<Applied, 'joined' | 'unconfirmed'>,
  { isNew, hasInvite }: { isNew: boolean; hasInvite: boolean },
): void {
  if (isNew && !hasInvite) output.say('this is the first machine of a new cluster')

  if (unconfirmed) {
    output.say(
      'warning: this machine joined that cluster earlier, but no member answers, and the invite was not used; if it was forgotten since, repeat this while the inviter is on',
    )
  } else if (hasInvite) {
    output.say(joined ? 'joined the cluster' : 'this machine is in that cluster already')
  }
}

function changeText({ what, value, why }: SetupChange): string {
  const tested =
    why === undefined ? 'and a test was sent' : `but the test FAILED: ${why}; '${commands.alertsTest()}' repeats it`
  const warning = why === undefined ? '' : `; warning: ${why}`

  return {
    name: `this machine is called ${value}`,
    presence:
      value === 'always'
        ? 'this machine is always on: the other machines report a problem if it stays offline'
        : 'this machine is often off: the other machines do not wait for it while it is offline',
    disk: `copies are stored in ${value}`,
    share: `${value} is shared${warning}`,
    open: `${value} receives the cluster's folder of that name`,
    alerts: value === 'off' ? 'alerts go to no URL' : `alerts go to ${value}, ${tested}`,
  }[what]
}

async function ensureService(context: Context, isStorage: boolean): Promise<void> {
  const { autostart, home, output } = context
  const { available, enabled, starts } = await autostart.status()
  if (!available)
    return output.say(
      `warning: no service manager runs here; add '${commands.inHome(context.customHome, commands.start())}' to this machine's startup programs`,
    )

  if (!enabled) {
    const { text } = await installService(context, { starts: false })
    output.say(text)
  } else if (starts === 'session') {
    const { linger } = await autostart.need()
    // The service is installed already. Lingering may need rights that this user lacks.
    await autostart.run([linger!]).catch(() => {})
  }

  if (!(await isTaken(home))) {
    await startService(context)
  } else if (!enabled) {
    await autostart.start()
    output.say('the service takes over as soon as you stop the peer that runs now')
  }

  if ((await autostart.status()).starts === 'session') await offerLingering(context, isStorage)
}

/** Offers to let a service that stops at logout keep running. */
async function offerLingering({ autostart, home, output, signal }: Context, isStorage: boolean): Promise<void> {
  const byDefault = (await readSettings(home)).presence === 'always' || isStorage
  if (await agrees('potluck would stop when you log out. Use sudo now to let it keep running?', signal, { byDefault }))
    spawnSync('sudo', ['loginctl', 'enable-linger', String(process.getuid?.())], { stdio: ['inherit', 2, 2] })

  const { starts } = await autostart.status()
  if (starts === 'session') output.say(`warning: ${lingerWarning}`)
  else output.say('potluck now starts with this machine, and keeps running')
}

/**
 * Polls the status until all members are online and the safety verdict is final, for at most `times.welcomeMs`. A peer
 * that has just started needs a moment to reach the others and to read its folders.
 */
async function settledStatus(context: Context): Promise<Status> {
  const { signal } = context
  await using peer = await context.anyPeer('setup')
  const untilMs = systemClock.monotonicMs() + times.welcomeMs

  for (;;) {
    const status = await peer.status({ signal })
    const isSettled = !status.safety?.copying && !status.safety?.unknown && status.membersAlive === status.members
    if (isSettled || systemClock.monotonicMs() > untilMs) return status

    await sleep(systemClock, 500, signal)
  }
}
