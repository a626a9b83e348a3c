// The directories in which a Kubo on this machine may have its denylists. The specification's place depends on Kubo's
// environment, which its RPC does not give out, and Kubo often runs as another user.
import { readFile, stat } from 'node:fs/promises'
import { dirname, isAbsolute, join } from 'node:path'
import { useFallback } from '../../../base/failures.ts'

export async function listDirectoriesFor(repo: string): Promise<string[]> {
  // Each of these guesses only adds places, so one that fails does no harm.
  const ownerHome = await homeOfOwner(repo).catch(useFallback)
  const kuboConfigHome = await configHomeOfProcess(repo).catch(useFallback)

  const homes = [dirname(repo), repo, process.env.HOME, ownerHome].map((home) => home && join(home, '.config'))
  const configHomes = ['/etc', ...homes, process.env.XDG_CONFIG_HOME, kuboConfigHome]
  const shared = configHomes.flatMap((home) => (home && isAbsolute(home) ? [join(home, 'ipfs', 'denylists')] : []))

  return [...new Set([...shared, join(repo, 'denylists')])]
}

async function homeOfOwner(repo: string): Promise<string | undefined> {
  const { uid } = await stat(join(repo, 'config'))
  const users = (await readFile('/etc/passwd', 'utf8')).split('\n').map((line) => line.split(':'))
  return users.find((fields) => fields[2] === `${uid}`)?.[5]
}

/** On Linux, from the two variables of the process that has locked the repository. */
async function configHomeOfProcess(repo: string): Promise<string | undefined> {
  const { ino } = await stat(join(repo, 'repo.lock'), { bigint: true })
  const lock = new RegExp(`WRITE (\\d+) [\\da-f]+:[\\da-f]+:${ino} `)
  const pid = lock.exec(await readFile('/proc/locks', 'utf8'))?.[1]
  if (pid === undefined) return undefined

  const variables = (await readFile(`/proc/${pid}/environ`, 'utf8')).split('\0')
  const variable = (name: string) => variables.find((text) => text.startsWith(`${name}=`))?.slice(name.length + 1)
  const home = variable('HOME')
  return variable('XDG_CONFIG_HOME') || (home && join(home, '.config'))
}
