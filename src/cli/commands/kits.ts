// `potluck kit`: prints, tests, manages and uses recovery kits. A kit is one page that restores all private folders.
// All commands need a running peer; for a restore that is the peer of the new machine.

import { resolve } from 'node:path'
import { renderUnicodeCompact } from 'uqr'
import * as commands from '../../advice/commands.ts'
import type { KitChecked, KitCreated, KitInfo } from '../../api/kits.ts'
import { disclosureOf, isRendezvous, nodesIn } from '../../core/rendezvous.ts'
import { counted, formatSize } from '../../core/units.ts'
import { leftOutTexts, recoveredText, trashText } from '../../peer/ground/folders/recovered-text.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { silentAddresses } from '../../peer/kits/silent.ts'
import { agrees } from '../agree.ts'
import { define, type OnPeer, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { pastFlag } from '../typed-flags.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'

const fromFlag: [string, string] = [
  '--from <address>',
  'host, host:port or multiaddr of a holder, to try in addition to those in the key',
]

export const registerKits: Register = (parent) => {
  const kit = parent.command('kit').description('print, test and use a recovery kit for all private folders')

  define(kit, {
    name: 'create',
    summary: 'print a page with one key for all private folders that this machine reads, now and later',
    examples: ['potluck kit create', 'potluck kit create | lpr'],
    action: onPeer(printNewKit),
  })

  define(kit, {
    name: 'ls',
    summary: 'list the kits, who made them, and whether they still get new keys',
    examples: ['potluck kit ls', 'potluck --json kit ls'],
    action: onPeer(async ({ peer, output, signal }) => {
      for await (const info of peer.kits.list({ signal })) await output.result(info, lineOf(info))
    }),
  })

  registerCheck(kit)

  define(kit, {
    name: 'confirm',
    args: '<id>',
    summary: 'let a kit whose maker has lost access open all private folders that this machine reads',
    examples: ['potluck kit confirm mzxw6ytboi2dsnrx'],
    action: onPeer(async ({ peer, output, signal }, [id = '']) => {
      const confirmed = await peer.kits.confirm(id, { signal })
      await output.result(confirmed, lineOf(confirmed))
      if (!confirmed.changed) output.say('the kit needed no confirmation')
      sayUnreached(output, confirmed.unreached, 'lack the new keys of the kit')
    }),
  })

  define(kit, {
    name: 'revoke',
    args: '<id>',
    summary: 'revoke a kit permanently: holders refuse it, and it gets no new keys',
    examples: ['potluck kit revoke mzxw6ytboi2dsnrx'],
    action: onPeer(async ({ peer, output, signal }, [id = '']) => {
      const revoked = await peer.kits.revoke(id, { signal })
      await output.result(revoked, lineOf(revoked))
      sayUnconfirmed(output, { unconfirmed: revoked.unreached }, 'accept the kit')
    }),
  })

  registerRestore(kit)
}

export async function printNewKit({ peer, output, signal }: OnPeer): Promise<void> {
  const made = await peer.kits.create({ signal })
  await output.result(made, pageOf(made, { isForPaper: !process.stdout.isTTY }))

  output.say(
    `no machine keeps this key: print it now, store it outside your house, and try it with '${commands.kitCheck()}'`,
  )
  if (made.folders.length === 0)
    output.say('this machine has access to no private folder yet, and a recovery kit covers only private folders')
  if (made.localOnly)
    output.say(
      `warning: no other machine has an address that is known to work from everywhere, so a restore may need --from and the holder's address; see '${commands.configRendezvous()}'`,
    )
  sayUnreached(output, made.unreached, 'cannot be used to restore with this kit')
}

const registerCheck: Register = (kit) =>
  define(kit, {
    name: 'check',
    args: '<key...>',
    summary:
      'ask the holders whether a kit would restore everything without this machine and its house; restores nothing',
    flags: [fromFlag],
    examples: ['potluck kit check potluckkit1-…', 'potluck kit check potluckkit1-… --from nas.example.org'],
    action: onPeer(async ({ peer, output, signal }, words, { from }) => {
      const key = await agreedKey({ peer, output, signal }, words.join(' '))
      const checked = await peer.kits.check(key, { from: from as string | undefined, signal })

      await output.result(checked, checkedText(checked))
      sayCheckWarnings(output, checked)
      sayNotIncluded(output, checked)
    }),
  })

function checkedText({ id, folders }: KitChecked): string {
  const lines = [`the kit ${id} restores ${counted(folders.length, 'folder')}`]
  for (const { name, holders } of folders) {
    const where = holders.length > 0 ? `complete on ${holders.join(', ')}` : 'needs several holders at once'
    lines.push(`  ${name}  ${where}`)
  }
  return lines.join('\n')
}

function sayCheckWarnings(output: OnPeer['output'], { id, state, folders, unshared, uncovered }: KitChecked): void {
  if (state === 'unconfirmed')
    output.say(
      `warning: the kit gets no new folder keys until a machine that can still read the folders runs '${commands.kitConfirm(id)}'`,
    )
  if (folders.length === 0) output.say('warning: the holders have no private folder yet')
  for (const { message } of unshared ?? [])
    output.say(`warning: a restore would lack some changes: ${oneLine(message)}`)

  for (const { name, private: isPrivate } of uncovered) {
    const advice = isPrivate
      ? `'${commands.kitCreate()}' here makes one that opens it`
      : `it is not private; see '${commands.folderSetPrivate(name)}'`
    output.say(`warning: this machine's folder ${oneLine(name)} is not in the kit: ${advice}`)
  }
}

const registerRestore: Register = (kit) =>
  define(kit, {
    name: 'restore',
    args: '<key> <dir...>',
    summary: 'restore each folder of a kit as DIR/NAME, with its versions and settings',
    flags: [
      fromFlag,
      ['--at <time>', 'restore the locked state that the holder had at this time'],
      ['--trash', 'also restore the folders that are in the trash'],
    ],
    examples: ['potluck kit restore potluckkit1-… ~/restored', 'potluck kit restore potluckkit1-… ~ --from 192.0.2.7'],
    action: onPeer(async ({ peer, output, signal }, words, { from, at, trash }) => {
      // A key that is pasted without quotes arrives as several arguments, so join all but the last.
      const typedKey = words.slice(0, -1).join(' ')
      const directory = words.at(-1)!
      // An empty argument, such as an unset shell variable, would resolve to the working directory.
      if (directory === '') throw new NodeError('REQUEST_INVALID', 'the directory cannot be empty')

      const atMs = at === undefined ? undefined : pastFlag(output, '--at', String(at))
      const options = {
        atMs,
        from: from as string | undefined,
        trash: trash as true | undefined,
        signal,
        onProgress: output.progress,
      }
      const key = await agreedKey({ peer, output, signal }, typedKey)
      const restored = await peer.kits.restore(key, resolve(expandPath(directory)), options)

      const lines = restored.folders.map(
        (folder) => `${folder.name}  ${formatSize(folder.size)}, ${recoveredText(folder)}`,
      )
      await output.result(restored, lines.join('\n') || 'the kit has no folders')

      for (const folder of restored.folders) {
        for (const text of leftOutTexts(folder)) output.say(oneLine(`${folder.name}: ${text}`))
      }
      sayNotIncluded(output, restored)
      if (restored.folders.length > 0)
        output.say(
          `the restored folders are new private folders of this machine's cluster; give them copies elsewhere, and run '${commands.kitCreate()}' for a new kit`,
        )
    }),
  })

/**
 * If the key has rendezvous addresses and this peer's rendezvous is off, says what using them discloses to third
 * parties, and asks for consent on a terminal. Returns the key, without those addresses if the user declines.
 */
async function agreedKey({ peer, output, signal }: OnPeer, typed: string): Promise<string> {
  const { formatKitKey, parseKitKey } = await import('../../folders/private/kit-key.ts')
  const { unpackAddress } = await import('../../network/p2p/packed-address.ts')

  const key = parseKitKey(typed)
  const nodes = nodesIn(key.addresses.flatMap((bytes) => unpackAddress(bytes) ?? []))
  if (!nodes || (await peer.config('rendezvous')).rendezvous !== 'off') return typed

  output.say(
    `unless you have set 'rendezvous' to off, this kit uses the rendezvous while the command runs: ${disclosureOf(nodes)}`,
  )
  if ((await agrees('use the rendezvous?', signal)) !== false) return typed

  const addresses = key.addresses.filter((bytes) => !isRendezvous(unpackAddress(bytes) ?? ''))
  return formatKitKey({ ...key, addresses })
}

function sayUnreached(output: OnPeer['output'], unreached: readonly string[], effect: string): void {
  if (unreached.length > 0)
    output.say(`warning: these machines ${effect} until they have connected: ${unreached.join(', ')}`)
}

function sayNotIncluded(
  output: OnPeer['output'],
  { holders, others, trash }: Pick<KitChecked, 'holders' | 'others' | 'trash'>,
): void {
  if (trash) output.say(String(trashText(trash)))
  const silent = silentAddresses(holders)
  if (silent.length > 0)
    output.say(`no answer for this kit at ${silent.join(', ')}; what only those machines have is not included`)
  if (others > 0) output.say(`the cluster has ${counted(others, 'private folder')} that this kit was not made for`)
}

function lineOf({ id, state, maker, machine, created, confirmedBy, folders, unstored }: KitInfo): string {
  const parts = [`made on ${machine ?? maker}, ${created.slice(0, 10)}`]
  if (confirmedBy.length > 0) parts.push(`confirmed on ${confirmedBy.join(', ')}`)
  if (folders.length > 0) parts.push(`opens ${folders.join(', ')}`)
  if (unstored) parts.push(`not known to be stored: if you have it, run '${commands.kitConfirm(id)}'`)
  if (state === 'unconfirmed')
    parts.push(`needs '${commands.kitConfirm(id)}' on a machine that can still read the folders`)

  return `${id}  ${state}  ${parts.join('; ')}`
}

/**
 * Formats the printable kit. Its QR code is inverted for paper, because a terminal draws light on dark and a printer
 * dark on light. The key is encoded in uppercase, which makes the QR code smaller.
 */
export function pageOf({ id, key, machine, maker, created, holders }: KitCreated, { isForPaper = false } = {}): string {
  const [secret = '', addresses] = key.split('.')
  const addressRows = addresses?.match(/.{1,72}/g) ?? []

  return [
    `POTLUCK RECOVERY KIT ${id}`,
    `Made on ${machine ?? maker}, ${created.slice(0, 10)}. Whoever has it can read the private folders.`,
    renderUnicodeCompact(key.toUpperCase(), { border: 2, invert: isForPaper }),
    addresses === undefined ? secret : `${secret}.`,
    ...addressRows,
    '',
    "To restore, install Node.js, and run 'npm run install:command' in a clone of the",
    `potluck repository. Run '${commands.start()}', then: ${commands.kitRestoreFromPaper()}`,
    'KEY is the text above, or that of the QR code. Its first line is enough if you',
    "add --from and the address of a holder. The holders' addresses were:",
    ...holders.map(({ peerId, address }) => `  ${isRendezvous(address) ? 'the rendezvous' : address}  ${peerId}`),
  ].join('\n')
}
