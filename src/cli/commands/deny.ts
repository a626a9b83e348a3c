// `potluck deny`: the commands that add, remove, list and import the rules for what is not served to strangers.
import { basename } from 'node:path'
import type { DenyChange, DenyEntry, Stopped } from '../../api/deny.ts'
import { counted } from '../../core/units.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { isStream, sourceAt } from '../source.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'
import { cwdFor } from './contents-text.ts'

export const registerDeny: Register = (parent) => {
  const deny = parent.command('deny').description('stop serving content to strangers, without deleting it')

  define(deny, {
    name: 'add',
    args: '<ref...>',
    summary: 'stop serving and announcing content or an IPNS name to strangers; also takes the rules of a denylist',
    examples: ['potluck deny add bafy…/copied.pdf', "potluck deny add '!/ipfs/bafy…'"],
    action: onPeer(async ({ peer, output, signal }, refs) => {
      await report(output, await peer.deny.add(refs, { ...cwdForAny(refs), signal }), 'serve it')
    }),
  })

  define(deny, {
    name: 'rm',
    args: '<ref...>',
    summary: 'remove rules, or lists by their names',
    examples: ['potluck deny rm bafy…', 'potluck deny rm badbits.deny'],
    action: onPeer(async ({ peer, output, signal }, refs) => {
      await report(output, await peer.deny.remove(refs, { ...cwdForAny(refs), signal }), 'apply it')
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

function cwdForAny(refs: readonly string[]): { cwd?: string } {
  return refs.map(cwdFor).find(({ cwd }) => cwd !== undefined) ?? {}
}

async function report(output: Output, change: DenyChange, whatOthersMayDo: string): Promise<void> {
  await output.result(change, change.entries.map(lineOf).join('\n'))
  for (const stopped of change.stopped ?? []) output.say(stoppedLine(stopped))
  if (change.stopped?.length === 0) output.say('nothing of it is served here now; the rule applies from now on')
  for (const note of change.notes) output.say(oneLine(note))
  sayUnconfirmed(output, change, whatOthersMayDo)
}

const stoppedTexts: Record<Stopped['kind'], string> = {
  link: 'in the link to',
  publication: 'in the publication of',
  pin: 'in the pin',
  unpinned: 'as the unpinned content',
  name: 'under the name',
  follow: 'in the followed name',
}

function stoppedLine({ kind, ref }: Stopped): string {
  return oneLine(`stopped serving it ${stoppedTexts[kind]} ${ref}`)
}

function lineOf(entry: DenyEntry): string {
  return entry.local ? `${ruleLineOf(entry)}  (only on this machine)` : ruleLineOf(entry)
}

function ruleLineOf({ ref, rule, cid, rules = 0 }: DenyEntry): string {
  if (rule === undefined) return `${oneLine(ref)}  ${counted(rules, 'rule')}`
  return ref === rule || ref === cid ? oneLine(rule) : `${oneLine(rule)}  ${oneLine(ref)}`
}
