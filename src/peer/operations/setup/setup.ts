// The `setup` operation, for the web page, the HTTP API and the library. The `potluck setup` command uses the same
// steps, but can also start a peer if none is running.
import type { Peer } from '../../../api/operations.ts'
import type { SetupOptions, SetupResult } from '../../../api/setup.ts'
import { Turns } from '../../../base/turns.ts'
import { Autostart } from '../../autostart/autostart.ts'
import { requireFlag } from '../../ground/folders/arguments.ts'
import type { Operations } from '../../ground/in-flight.ts'
import { isTaken } from '../../home/lock.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { applyAnswers, checkAnswers } from './answers.ts'
import { type OpenHome, secondHome } from './second-home.ts'

export interface SetupDeps extends Pick<OnlineDeps, 'home' | 'clock' | 'random'> {
  operations: Operations
  /** Opens a second home directory; see second-home.ts. Omitted in simulations. */
  openOther?: OpenHome | undefined
}

export function peerSetup(peer: () => Peer, deps: SetupDeps): Peer['setup'] {
  const turns = new Turns()
  return (options = {}) =>
    deps.operations.run(options, (signal) => turns.run(() => setUp(peer(), deps, { ...options, signal })))
}

async function setUp(
  peer: Peer,
  { openOther, clock, random, home: firstHome }: SetupDeps,
  answers: SetupOptions,
): Promise<SetupResult> {
  requireFlag('service', answers.service)
  await checkAnswers(answers, { mayReceive: true })

  // A machine that already uses potluck needs a second home directory to store a friend's copies.
  const secondHomeDir = openOther ? await secondHome(peer, firstHome, answers, openOther) : undefined
  const isSecond = secondHomeDir !== undefined
  const home = secondHomeDir ?? firstHome
  const mustStartSecond = isSecond && !(await isTaken(home))

  // This is a function of its own so that a second peer is closed before the service tries to start it.
  const applyToHome = async (): ReturnType<typeof applyAnswers> => {
    await using secondPeer = isSecond ? await openOther!(home, { online: true, signal: answers.signal }) : undefined
    return await applyAnswers(secondPeer ?? peer, answers, clock)
  }
  const applied = await applyToHome()
  const result = { home: home.path, second: isSecond, ...applied }

  // Have the peer start automatically, unless the user has declined that or this system cannot do it.
  const autostart = new Autostart({ home, random })
  if (answers.service === false) return result
  const status = await autostart.status()
  if (!status.available) return result

  const isInstalledAlready = !isSecond && status.enabled
  if (isInstalledAlready) return result

  const service = await autostart.install()
  if (mustStartSecond) await autostart.start()
  return { ...result, service }
}
