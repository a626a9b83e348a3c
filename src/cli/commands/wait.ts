// `potluck wait`: returns when the running peer has shared its changes and made all copies that are possible now, so
// that a script can then shut down, unplug a disk or read from another machine. The peer applies `--timeout` itself, so
// that it can report why it is not done.

import { resolve } from 'node:path'
import type { FindingInfo } from '../../api/findings.ts'
import { counted } from '../../core/units.ts'
import { define, type Register } from '../define.ts'
import { oneLine } from '../output.ts'

export const registerWait: Register = (parent) =>
  define(parent, {
    name: 'wait',
    args: '[folder]',
    summary:
      'wait until local changes are shared, known changes are written and all possible copies are proven; otherwise exit with code 4 and the reason',
    examples: ['potluck wait', 'potluck wait photos --timeout 10m', 'potluck wait && potluck stop'],
    async action(context, [typed]) {
      const { output, signal } = context
      const timeoutMs = context.delegateTimeout()

      await using peer = await context.runningPeer()
      const isRelativePath = typed !== undefined && /^\.\.?(\/|$)/.test(typed)
      const folder = isRelativePath ? resolve(typed) : typed
      const settled = await peer.wait({ folder, timeoutMs, signal, onProgress: output.progress })

      const lines = settled.folders.map(({ name, path, files, copies }) => {
        const place = path === null ? ' (no directory here)' : ''
        const isEmpty = files === 0 && copies === 0
        const proven = isEmpty ? '' : `, ${counted(copies, 'proven copy', 'proven copies')}`
        return `${name}${place}: ${counted(files, 'file')}${proven}`
      })
      if (settled.pins > 0) lines.push(`${counted(settled.pins, 'pin')} with all possible copies`)
      await output.result(settled, ['done', ...lines].join('\n  '))

      const [unsafe] = settled.findings ?? []
      if (unsafe) output.say(oneLine(unsafeText(unsafe)))
    },
  })

/** Explains how `wait` can be done while `status` does not say that all is safe. */
function unsafeText({ cause, message, mend }: FindingInfo): string {
  if (cause === 'onlyMachine') return `no other machine can keep a copy yet, so ${message}; ${mend}`
  return `potluck has done all that it can for now, but your data is NOT SAFE yet: ${message}; ${mend}`
}
