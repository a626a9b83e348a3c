// A DHT of its own for tests of the rendezvous. Its nodes know only each other, so nothing reaches the public one.
// As a program it takes the address to listen at, and prints the value for `potluck config rendezvous`.
import createTestnet from 'hyperdht/testnet.js'

export async function startNodes(host = '127.0.0.1') {
  const testnet = await createTestnet(5, { host })
  const setting = testnet.nodes
    .slice(0, 2)
    .map((node) => `${host}:${node.address().port}`)
    .join()
  return { setting, nodes: testnet.nodes, [Symbol.asyncDispose]: () => testnet.destroy() }
}

if (import.meta.main) console.log((await startNodes(process.argv[2])).setting)
