// The modules that run as child processes of benchmarks. Loading one makes this process answer its parent (role.ts).
// They are listed here so that the program's bundle contains them, and the package needs no second copy of the peer.

const roles: Record<string, () => Promise<unknown>> = {
  'fetch-role': () => import('./fetch-role.ts'),
  'folder-role': () => import('./folder-role.ts'),
  'growth-role': () => import('./growth-role.ts'),
  'planning-role': () => import('./planning-role.ts'),
  'reach-role': () => import('./reach-role.ts'),
  'records-role': () => import('./records-role.ts'),
  'repair-role': () => import('./repair-role.ts'),
  'swarm-role': () => import('./swarm-role.ts'),
}

export async function playRole(name: string): Promise<void> {
  const load = roles[name]
  if (!load) throw new Error(`no process of a benchmark is named '${name}'`)

  await load()
}
