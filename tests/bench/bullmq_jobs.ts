/** BullMQ with its defaults: one client adds jobs while a worker runs them. */
const CONCURRENCY = 20;

interface Server {
  readonly host: string;
  readonly port: number;
}

/** Returns the completed jobs per second. */
export async function runJobs(name: string, jobs: number, forQueue: Server, forWorker = forQueue): Promise<number> {
  const { Queue, Worker } = await import("bullmq");
  const at = ({ host, port }: Server) => ({ connection: { host, port } });
  const queue = new Queue(name, at(forQueue));
  const worker = new Worker(name, () => Promise.resolve(), { ...at(forWorker), concurrency: CONCURRENCY });
  try {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let left = jobs;
    worker.on("completed", () => --left === 0 && resolve()).on("error", reject);
    await worker.waitUntilReady();
    const startedAt = performance.now();
    await Promise.all([promise, ...Array.from({ length: jobs }, (_, n) => queue.add("job", { n }))]);
    return jobs / (performance.now() - startedAt) * 1000;
  } finally {
    await Promise.all([queue.close(), worker.close()]);
  }
}
