// Offers the rendezvous to a `send` that nobody elsewhere could reach, and remembers the answer. The answer applies to
// `send` alone, so it is a file of its own and no setting, which would also put the peer on the rendezvous.
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Peer } from '../../api/operations.ts'
import { sentenceOf } from '../../base/errors.ts'
import { useFallback } from '../../base/failures.ts'
import { systemRandom as random } from '../../base/random.ts'
import { makeFolders, readSmall } from '../../content/files/system/disk.ts'
import { writeWhole } from '../../content/files/write/temporary.ts'
import { disclosureOf, parseNodes } from '../../core/rendezvous.ts'
import { readSettings } from '../../peer/home/config.ts'
import { askLine } from '../ask.ts'
import type { Context } from '../context.ts'

const fileName = 'send-rendezvous'
const fileBytesMax = 4_096

/** A value of the `rendezvous` setting. It asks only on a terminal, and not if `peer`, the running one, is reachable. */
export async function chooseRendezvous({ home, output, signal }: Context, peer?: Peer): Promise<string> {
  if ((await readSettings(home)).rendezvous === 'off') return 'off'

  const { XDG_CONFIG_HOME, APPDATA } = process.env
  const userFile = join(XDG_CONFIG_HOME || APPDATA || join(homedir(), '.config'), 'potluck', fileName)
  const remembered = (await answerIn(home.at(fileName))) ?? (await answerIn(userFile))
  if (remembered !== undefined) return remembered
  if (!process.stderr.isTTY || (peer && (await isReachable(peer, signal)))) return 'off'

  output.say('guests in other networks cannot reach this machine, unless it uses the rendezvous')
  const question = `With the rendezvous, ${disclosureOf('public')}.\nUse it whenever 'send' needs it, and for nothing else? [y/N] `
  // This fails if the terminal cannot be opened.
  const typed = await askLine(question, signal, { isStdinTaken: true }).catch(useFallback)
  signal.throwIfAborted()
  if (typed === undefined) return 'off'

  const answer = /^y(es)?$/i.test(typed.trim()) ? 'public' : 'off'
  const file = (await home.isMissing()) ? userFile : home.at(fileName)
  try {
    await makeFolders(dirname(file))
    await writeWhole({ random }, file, [Buffer.from(`${answer}\n`)])
    output.say(`to be asked again, delete ${file}`)
  } catch (error) {
    output.warn(`the answer could not be saved: ${sentenceOf(error)}`)
  }
  return answer
}

/** Undefined if the file is missing or damaged. */
async function answerIn(file: string): Promise<string | undefined> {
  const bytes = await readSmall(file, fileBytesMax).catch(useFallback)
  const text = Buffer.from(bytes ?? [])
    .toString()
    .trim()
  return text === 'off' ? text : parseNodes(text)
}

/** True if the peer has an address for other networks, or a hub or member there, which forwards guests. */
async function isReachable(peer: Peer, signal: AbortSignal): Promise<boolean> {
  const { worksElsewhere } = await import('../../network/p2p/secrets/invite-addresses.ts')
  const { addresses = [], network } = await peer.status({ signal })
  if (addresses.some((address) => address.includes('/p2p-circuit') || worksElsewhere(address))) return true
  if (network === 'open') return false

  const connections = await Array.fromAsync(peer.peers({ signal }))
  return connections.some((other) => other.direction === 'out' && other.addresses.some(worksElsewhere))
}
