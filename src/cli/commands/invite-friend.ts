// `potluck invite --friend NAME`: prints an invite for a friend's machine that will keep encrypted copies. It first
// offers to make each plain folder private, and to turn on the rendezvous.
import * as commands from '../../advice/commands.ts'
import type { InviteOptions } from '../../api/cluster.ts'
import type { Peer } from '../../api/operations.ts'
import { disclosureOf, parseNodes } from '../../core/rendezvous.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { checkFriend } from '../../peer/operations/setup/friend.ts'
import { agrees, hasTerminal } from '../agree.ts'
import type { OnPeer } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { consequenceLines } from './folder-private.ts'
import { sayRotated } from './rotation-text.ts'

type Preview = Awaited<ReturnType<Peer['friendPreview']>>
type Outcomes = NonNullable<Awaited<ReturnType<Peer['invite']>>['folders']>

export async function inviteFriend(on: OnPeer, given: InviteOptions): Promise<void> {
  const { peer, output, signal } = on
  await checkFriend(peer, given)
  const answers = await askFor(on, given)

  const invited = await peer.invite({ ...given, ...answers, signal, onProgress: output.progress })
  const { folders = [], withoutRendezvous = [], rotated, note, expires } = invited
  await output.result(invited, invited.line)

  if (rotated) sayRotated(output, rotated)
  sayOutcomes(output, folders)

  if (invited.warning) output.say(`warning: ${invited.warning}`)
  if (note) output.say(note)
  if (withoutRendezvous.length > 0) {
    const { rendezvous } = await peer.config('rendezvous')
    output.say(
      `run '${commands.configRendezvous(String(rendezvous))}' on ${withoutRendezvous.join(', ')} too, to reach your friend while this machine is off`,
    )
  }

  output.say(
    `your friend runs '${commands.setupWithInvite()}' while this machine is on; send the invite privately: it admits one machine${expires ? ` until ${expires}` : ''}`,
  )
  output.say(
    `after that, print a recovery kit with '${commands.kitCreate()}', so that you can restore from your friend's machine`,
  )

  requireNoFailures(folders)
}

/** Says for each plain folder whether it is private now, except for those whose conversion has failed. */
function sayOutcomes(output: Output, folders: Outcomes): void {
  for (const { name, private: isPrivate } of folders.filter(({ why }) => why === undefined)) {
    const plain = `stays unencrypted, and gets no copy on your friend's machine until you run '${commands.folderSetPrivate(name)}'`
    output.say(oneLine(`${name} ${isPrivate ? 'is now private' : plain}`))
  }
}

function requireNoFailures(folders: Outcomes): void {
  const failed = folders.filter(({ why }) => why !== undefined)
  const failures = failed.map(({ name, why }) => `${name} was not made private: ${why}`)
  if (failures.length > 0) throw new NodeError('SETUP_INCOMPLETE', `the invite is valid, but ${failures.join('; ')}`)
}

async function askFor(
  { peer, output, signal }: OnPeer,
  given: InviteOptions,
): Promise<Pick<InviteOptions, 'convert' | 'rendezvous'>> {
  const { folders, disclosure } = await peer.friendPreview({ signal })
  const convert = await chooseFolders({ peer, output, signal }, folders, given)

  const nodes = given.rendezvous && parseNodes(given.rendezvous)
  if (nodes) output.say(`with this rendezvous, ${disclosureOf(nodes)}`)
  if (given.rendezvous !== undefined || !disclosure) return { convert }

  tell(
    output,
    `without an open port or a hub, machines in different houses need the rendezvous to find each other (--rendezvous public): ${disclosure}`,
  )
  const wantsRendezvous = await agrees('turn on the public rendezvous?', signal)
  return wantsRendezvous ? { convert, rendezvous: 'public' } : { convert }
}

/** Explains what making each plain folder private would affect, and returns the names of those to convert. */
async function chooseFolders(
  { output, signal }: OnPeer,
  folders: Preview['folders'],
  given: InviteOptions,
): Promise<string[]> {
  if (folders.length > 0)
    tell(
      output,
      `only private folders go to a friend. Making one private cannot be undone, and machines that join later need '${commands.inviteFolders()}' to read it`,
    )

  const convert: string[] = []
  for (const { name, conversion, why } of folders) {
    const consequences = conversion ? consequenceLines(conversion) : [`  that is not possible now: ${why}`]
    const ending = consequences.length > 0 ? ':' : '; no access key or link is affected'
    const heading = oneLine(`${name} must become private (encrypted) to be copied to your friend${ending}`)
    tell(output, [heading, ...consequences].join('\n'))

    const isAgreed = given.convert || (conversion && (await agrees('make it private?', signal)))
    if (isAgreed) convert.push(name)
  }

  return convert
}

/** Prints the background to a question. Where questions can be asked, it is shown even with `--quiet`. */
function tell(output: Output, text: string): void {
  if (hasTerminal()) output.warn(text)
  else output.say(text)
}
