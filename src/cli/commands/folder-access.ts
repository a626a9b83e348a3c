// `potluck folder grant`, `revoke`, `key` and `recover`: manage the readers of a private folder, and recover it after
// all its readers are lost.

import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { FolderInfo } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import { FilesError } from '../../content/files/errors.ts'
import { counted, formatSize } from '../../core/units.ts'
import { leftOutTexts, lossReasons } from '../../peer/ground/folders/recovered-text.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { pastFlag } from '../typed-flags.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'

export const keyAdvice = (name: string): string =>
  `run '${commands.folderKey(name)}' and keep the recovery key away from this machine: without a reader or that key, nobody can decrypt the folder ('${commands.kitCreate()}' prints one key for all private folders)`

export function readerLines({ name, readers }: Pick<FolderInfo, 'name' | 'readers'>): string[] {
  if (!readers) return []

  const names = readers.map(({ peerId, access }) => (access === 'read' ? `${peerId} (read-only)` : peerId))
  const lines = [`  private, read by ${names.join(', ') || 'no machine'}`]
  if (!readers.some(({ recoveryKey }) => recoveryKey))
    lines.push(`  the folder has no recovery key: on a machine that can read it, ${keyAdvice(name)}`)

  return lines
}

export const registerFolderAccess: Register = (folder) => {
  define(folder, {
    name: 'grant',
    args: '<name> <machine>',
    summary: 'let a machine read a private folder with all its versions, and write to it',
    flags: [['--read-only', 'do not accept changes from that machine']],
    examples: ['potluck folder grant photos laptop', 'potluck folder grant photos tv --read-only'],
    action: onPeer(async ({ peer, output, signal }, [name = '', machine = ''], flags) => {
      const granted = await peer.folders.grant(name, machine, { readOnly: flags.readOnly === true, signal })
      const access = flags.readOnly ? 'read' : 'read and write'
      await output.result(granted, `${granted.peerId} can ${access} ${granted.name}`)
      output.say(`on that machine: ${commands.folderOpen(granted.name)}`)
      if (flags.readOnly) sayUnconfirmed(output, granted, 'go by the previous access')
    }),
  })

  define(folder, {
    name: 'revoke',
    args: '<name> <machine>',
    summary: 'revoke the access of a machine to a private folder; it keeps what it has, but cannot read later changes',
    examples: ['potluck folder revoke photos laptop'],
    action: onPeer(async ({ peer, output, signal }, [name = '', machine = '']) => {
      const revoked = await peer.folders.revoke(name, machine, { signal })
      await output.result(revoked, `${revoked.peerId} has no access to ${revoked.name}`)

      if (revoked.changed)
        output.say(
          `that machine keeps the files that it has; a recovery key that it printed no longer works, and a kit that it made gets no new keys ('${commands.kitLs()}')`,
        )
      if (!revoked.readers.some(({ recoveryKey }) => recoveryKey))
        output.say(`on a machine that can read the folder, ${keyAdvice(revoked.name)}`)
      sayUnconfirmed(output, revoked, 'go by the previous access')
    }),
  })

  define(folder, {
    name: 'key',
    args: '<name>',
    summary: "print this machine's recovery key for a private folder",
    examples: ['potluck folder key photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const printed = await peer.folders.key(name, { signal })
      await output.result(printed, printed.key)
      output.say(
        `keep this recovery key secret and away from this machine, with the address of a machine that stores the folder ('${commands.membersJson()}' lists them); '${commands.folderRecover()}' uses both`,
      )
    }),
  })

  registerRecover(folder)
}

const registerRecover: Register = (folder) =>
  define(folder, {
    name: 'recover',
    args: '<key> <path>',
    summary: 'restore a private folder and its versions from a holder, with its recovery key',
    flags: [
      ['--from <address>', 'host, host:port or multiaddr of a machine that holds the folder; required'],
      ['--name <name>', 'name of the new folder (default: its original name)'],
      ['--at <time>', 'restore the locked state that the holder had at this time'],
    ],
    examples: ['potluck folder recover potluckkey1-… ~/photos --from 192.168.1.20'],
    action: onPeer(async ({ peer, output, signal }, [key = '', path = ''], flags) => {
      const { from, name } = flags as { from?: string; name?: string }
      if (from === undefined)
        throw new NodeError('REQUEST_INVALID', 'give the address of a machine that stores the folder: --from ADDRESS')

      const atMs = flags.at === undefined ? undefined : pastFlag(output, '--at', String(flags.at))
      const recovered = await peer.folders.recover(key, resolve(path), {
        atMs,
        from,
        name,
        signal,
        onProgress: output.progress,
      })

      const changed = recovered.changed ? `, last changed ${recovered.changed.slice(0, 16).replace('T', ' ')} UTC` : ''
      await output.result(
        recovered,
        `${recovered.name}  ${recovered.path}  ${counted(recovered.files, 'file')}, ${formatSize(recovered.size)}${changed}`,
      )

      output.say(
        `the recovered folder is a new private folder of this machine's cluster, with a new key; ${keyAdvice(recovered.name)}`,
      )
      for (const text of leftOutTexts(recovered)) output.say(oneLine(text))

      requireComplete(output, recovered)
    }),
  })

/**
 * Fails unless all files were recovered and written. Lost files give FILE_MISSING. Files that the peer has but could
 * not write yet give DISK_FAILED, or only a warning if others are lost too.
 */
function requireComplete(output: Output, recovered: Awaited<ReturnType<PeerFolders['recover']>>): void {
  const unwritten = `not all files are in ${recovered.path} yet: ${recovered.unwritten}. The peer has them and keeps trying; see '${commands.folderStatus()}'`
  const lost = lossReasons({ ...recovered, unwritten: undefined })
  if (recovered.unwritten !== undefined) {
    if (lost.length === 0) throw new FilesError('DISK_FAILED', unwritten)
    output.say(`warning: ${unwritten}`)
  }
  if (lost.length === 0) return

  const altered = recovered.altered > 0 ? ` (${counted(recovered.altered, 'block')} arrived altered)` : ''
  throw new NodeError(
    'FILE_MISSING',
    `${lost.join(' and ')} from this holder${altered}; '${commands.folderStatus()}' names lost files. To try another holder, recover again into the same directory`,
  )
}
