// `potluck ipns`: the commands on IPNS names, other than `name publish` and `name resolve`.

import { define, onPeer, type Register } from '../define.ts'

export const registerIpns: Register = (parent) => {
  const ipns = parent.command('ipns').description('watch an IPNS name')

  define(ipns, {
    name: 'watch',
    args: '<name>',
    summary: 'print the value of an IPNS name once it is found, and each later one, until interrupted',
    examples: ['potluck ipns watch k51…', 'potluck ipns watch k51… | while read -r path; do …; done'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      for await (const info of peer.ipns.watch(name, { signal })) await output.result(info, info.value)
    }),
  })
}
