// `potluck secret`: prints a new cluster secret for `start --secret-file`. It uses no home directory.
import { systemRandom } from '../../base/random.ts'
import { define, type Register } from '../define.ts'

export const registerSecret: Register = (parent) =>
  define(parent, {
    name: 'secret',
    summary: "print the secret for a new cluster of servers, which read it with 'start --secret-file'",
    examples: ['potluck secret > cluster.secret'],
    async action({ output }) {
      const { encodeInvite } = await import('../../network/p2p/secrets/invite.ts')
      const { newSecret } = await import('../../network/p2p/secrets/keys.ts')

      const key = { kind: 'member', bytes: newSecret(systemRandom) } as const
      const secret = encodeInvite({ key, generation: 0, addresses: [] })

      await output.result({ secret }, secret)
    },
  })
