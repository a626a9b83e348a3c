// The peers of the pool simulation, with shorthands for snapshots and mass changes.
import { worldOf } from '../../content/pool/world.ts'

export const name = 'shared'
export const numbered = (count, directory = 'd') => Array.from({ length: count }, (_, at) => `${directory}/${at}.txt`)

export async function snapshotWorld(machines, options?) {
  const world = await worldOf(machines, options)
  const { call, cluster } = world
  for (const machine of world) {
    const all = (items) => call(Array.fromAsync(items))
    const folders = () => machine.program.peer.folders
    Object.assign(machine, {
      ask: (method, ...rest) => call(folders()[method](name, ...rest)),
      list: (method, ...rest) => all(folders()[method](name, ...rest)),
      labels: async () => (await all(folders().snapshots(name))).map(({ label }) => label),
      reports: async () => (await all(folders().status(name)))[0].massChanges ?? [],
      write(paths, text = (path) => `the original ${path}`) {
        for (const path of paths) machine.disk.write(path, text(path), { isPrivate: false })
      },
    })
  }
  return Object.assign(world, {
    run: (ms) => cluster.time.run(ms),
    async restart({ peer }) {
      await call(cluster.stop(peer))
      await cluster.startAll([peer])
    },
  })
}
