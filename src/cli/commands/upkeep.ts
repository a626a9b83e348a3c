// `potluck gc`, `verify` and `doctor`: free space, check the stored blocks, and diagnose the peer.
import * as commands from '../../advice/commands.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onReadingPeer, type Register } from '../define.ts'

const noHome = {
  check: 'running',
  ok: false,
  message: 'no peer is running, and the home directory does not exist',
  mend: `'${commands.start()}' creates it`,
}

export const registerUpkeep: Register = (parent) => {
  define(parent, {
    name: 'gc',
    summary: 'delete the blocks that no folder, version, pin, link, lock or running operation needs',
    examples: ['potluck gc'],
    action: onReadingPeer('gc', async ({ peer, output, signal }) => {
      const collected = await peer.gc({ signal, onProgress: output.progress })
      const { blocks, bytes, kept, incomplete } = collected
      await output.result(collected, `freed ${formatSize(bytes)} in ${blocks} blocks; ${kept} blocks kept`)

      for (const cid of incomplete)
        output.say(`pinned ${cid} has missing blocks: '${commands.pinAdd(cid)}' fetches them`)
    }),
  })

  define(parent, {
    name: 'verify',
    summary: 'check every stored block against its hash',
    examples: ['potluck verify', 'potluck --json verify'],
    action: onReadingPeer('verify', async ({ peer, isHomeMissing, output, signal }) => {
      // Fail instead of verifying an empty store: the home directory may be missing because its disk is not mounted.
      if (isHomeMissing) throw new NodeError('HOME_INVALID', 'there is no store to verify')

      const verified = await peer.verify({ signal, onProgress: output.progress })
      const { blocks, bytes, problems } = verified
      await output.result(verified, `${blocks} blocks, ${formatSize(bytes)}: ${problems.length} problems`)

      for (const { cid, problem } of problems) output.say(`${cid}: ${problem}`)
      if (problems.length > 0)
        throw new NodeError('VERIFY_FAILED', `${counted(problems.length, 'block is', 'blocks are')} damaged or missing`)
    }),
  })

  define(parent, {
    name: 'doctor',
    summary: 'diagnose this peer and suggest fixes; exits with code 1 if it finds a problem',
    examples: ['potluck doctor', 'potluck --json doctor'],
    async action(context) {
      await using peer = await context.readingPeer('doctor')
      const { isHomeMissing, output, signal } = context
      const results = isHomeMissing ? [noHome] : peer.doctor({ signal })

      let problemCount = 0
      for await (const result of results) {
        const { check, ok, message, mend } = result
        if (!ok) problemCount++
        const advice = mend === undefined ? '' : `\n    ${await context.adaptAdvice(mend)}`
        await output.result(result, `${ok ? 'ok  ' : 'MEND'} ${check}: ${message}${advice}`)
      }

      await context.warnOfOlderPeer()
      if (problemCount > 0)
        throw new NodeError('DOCTOR_FOUND', `${counted(problemCount, 'problem needs', 'problems need')} attention`)
    },
  })
}
