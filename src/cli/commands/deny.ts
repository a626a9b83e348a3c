// `potluck deny`: the commands that add, remove, list and import the rules for what is not served to strangers.
import { basename } from 'node:path'
import type { DenyChange, DenyEntry } from '../../api/deny.ts'
import { counted } from '../../core/units.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { isStream, sourceAt } from '../source.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'

export const registerDeny: Register = (parent) => {
  const deny = parent.command('deny').description('stop serving content to strangers, without deleting it')

  define(deny, {
    name: 'add',
    args: '<ref...>',
    summary: 'stop serving and announcing content or an IPNS name to strangers; also takes the rules of a denylist',
    examples: ['potluck deny add bafy…/copied.pdf', "potluck deny add '!/ipfs/bafy…'"],
    action: onPeer(async ({ peer, output, signal }, refs) => {
      await report(output, await peer.deny.add(refs, { signal }), 'serve it')
    }),
  })

  define(deny, {
    name: 'rm',
    args: '<ref...>',
    summary: 'remove rules, or lists by their names',
    examples: ['potluck deny rm bafy…', 'potluck deny rm badbits.deny'],
    action: onPeer(async ({ peer, output, signal }, refs) => {
      await report(output, await peer.deny.remove(refs, { signal }), 'apply it')
    }),
  })

  define(deny, {
    name: 'ls',
    summary: 'list the single rules and the imported lists',
    examples: ['potluck deny ls'],
    action: onPeer(async ({ peer, output, signal }) => {
      for await (const entry of peer.deny.list({ signal })) await output.result(entry, lineOf(entry))
    }),
  })

  define(deny, {
    name: 'import',
    args: '<file>',
    summary: "import a list in IPFS's compact denylist format; it replaces the list of the same name",
    flags: [
      ['--name <name>', "the list's name; default: that of the file"],
      ['--skip-invalid', 'leave out lines that are not rules, instead of refusing the list'],
    ],
    examples: ['potluck deny import badbits.deny'],
    action: onPeer(async ({ peer, output, signal }, [file = ''], flags) => {
      const name = (flags.name as string | undefined) ?? (isStream(file) ? undefined : basename(file))
      const options = { name, skipInvalid: flags.skipInvalid === true, signal }
      await report(output, await peer.deny.import(await sourceAt(file), options), 'serve what it denies')
    }),
  })
}

async function report(output: Output, change: DenyChange, whatOthersMayDo: string): Promise<void> {
  await output.result(change, change.entries.map(lineOf).join('\n'))
  for (const note of change.notes) output.say(oneLine(note))
  sayUnconfirmed(output, change, whatOthersMayDo)
}

function lineOf({ ref, rule, cid, rules = 0 }: DenyEntry): string {
  if (rule === undefined) return `${oneLine(ref)}  ${counted(rules, 'rule')}`
  return ref === rule || ref === cid ? rule : `${rule}  ${oneLine(ref)}`
}
