// Runs nginx as a static file server on loopback. It is the baseline for the gateway in `bench http`.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, Program, succeeds, until } from './program.ts'

/** The command that runs nginx; undefined if nginx is not installed. */
export async function findNginx(): Promise<string | undefined> {
  for (const command of ['nginx', '/usr/sbin/nginx']) if (await succeeds(command, ['-v'])) return command
  return undefined
}

export interface WebServer extends AsyncDisposable {
  /** The server's URL, without a trailing slash. */
  address: string
}

export async function startNginx(command: string, directory: string, served: string): Promise<WebServer> {
  const port = await freePort()
  const path = (name: string) => JSON.stringify(join(directory, `nginx-${name}`))
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${path(kind)};`,
  )

  const config = join(directory, 'nginx.conf')
  // Without a master process, nginx keeps running as the current user and can read that user's files.
  await writeFile(
    config,
    `daemon off; master_process off; pid ${path('pid')}; error_log ${path('errors')};
events {}
http { ${temporary.join(' ')} access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000;
server { listen 127.0.0.1:${port}; root ${JSON.stringify(served)}; } }`,
  )

  const server = new Program(command, ['-e', join(directory, 'nginx-errors'), '-c', config])
  const address = `http://127.0.0.1:${port}`
  await until('nginx answers', () => fetch(address).then(() => true))
  return { address, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() }
}
