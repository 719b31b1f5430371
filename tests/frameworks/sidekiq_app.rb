# An application that uses Sidekiq. sidekiq_test.ts calls its functions with the URLs of two nodes.
require "redis"
require "sidekiq"
require "sidekiq/api"

LIMIT = 60

def use(url)
  Sidekiq.redis = { url: url, namespace: "{sidekiq}" }
end

# Sidekiq's processes get the URL from the environment.
use ENV["REDIS_URL"] if ENV["REDIS_URL"]
Sidekiq.options[:poll_interval_average] = 0.2

def redis
  @redis ||= Redis.new(url: ARGV[0] || ENV["REDIS_URL"])
end

# Returns the first true value of the block.
def wait
  deadline = Process.clock_gettime(Process::CLOCK_MONOTONIC) + LIMIT
  while Process.clock_gettime(Process::CLOCK_MONOTONIC) < deadline
    value = yield
    return value if value
    sleep 0.02
  end
  raise "not true after #{LIMIT} s"
end

class Record
  include Sidekiq::Job

  def perform(key, value)
    redis.rpush(key, value)
  end
end

class Failing
  include Sidekiq::Job

  def perform(key)
    raise "try again" if redis.incr(key) < 2
  end
end

class Long
  include Sidekiq::Job

  # Stores its process, and works until it may end.
  def perform(key)
    redis.rpush(key, Process.pid)
    wait { redis.get("#{key} may end") }
    redis.set("#{key} has ended", 1)
  end
end

def run_jobs(first, second)
  use first
  30.times { |i| Record.perform_async("ran", i) }
  use second
  Record.perform_bulk((30...60).map { |i| ["ran", i] })
  wait { redis.llen("ran") == 60 }
  raise "some ran twice" if redis.lrange("ran", 0, -1).map(&:to_i).sort != (0...60).to_a
  wait { Sidekiq::ProcessSet.new.size == 2 }
  # The processes report every 5 seconds.
  wait { Sidekiq::Stats.new.processed >= 60 }
  raise "wrong size" if Sidekiq::Queue.new("default").size != 0
end

def run_until_upgraded(first, second)
  use first
  count = 0
  until redis.get("upgraded")
    Record.perform_async("upgrades", count)
    count += 1
    sleep 0.01
  end
  # A job whose process can't report its end may run twice.
  wait { redis.lrange("upgrades", 0, -1).uniq.size == count }
end

def retry_jobs(first, second)
  use first
  Failing.perform_async("recovers")
  Failing.perform_async("fails")
  wait { Sidekiq::RetrySet.new.size == 2 }
  use second
  recovers, fails = Sidekiq::RetrySet.new.sort_by { |job| job.args.first }.reverse
  raise "wrong error" if recovers["error_message"] != "try again"
  # They are due in 15 seconds at the earliest.
  recovers.retry
  fails.kill
  wait { redis.get("recovers") == "2" }
  raise "still there" if Sidekiq::RetrySet.new.size != 0
  raise "wrong job" if Sidekiq::DeadSet.new.map(&:args) != [["fails"]]
end

def run_later(first, second)
  use first
  started = Time.now
  id = Record.perform_in(1, "later", 1)
  use second
  job = Sidekiq::ScheduledSet.new.find_job(id)
  raise "not scheduled" if job.nil? || job.args != ["later", 1]
  wait { redis.llen("later") == 1 }
  raise "too early" if Time.now - started < 1
end

def manage_queues(first, second)
  use first
  ids = (1..5).map { |i| Record.set(queue: "idle").perform_async("idle", i) }
  use second
  queue = Sidekiq::Queue.new("idle")
  raise "wrong size" if queue.size != 5 || Sidekiq::Stats.new.queues["idle"] != 5
  raise "wrong jobs" if queue.map(&:jid).sort != ids.sort
  queue.find_job(ids[2]).delete
  raise "not deleted" if queue.size != 4
  queue.clear
  raise "not cleared" if Sidekiq::Queue.all.map(&:name).include?("idle")
end

def run_urgent_first(first, second)
  use second
  5.times { Record.set(queue: "later").perform_async("order", "later") }
  5.times { Record.set(queue: "urgent").perform_async("order", "urgent") }
  command = ["/usr/bin/sidekiq", "-r", __FILE__, "-c", "1", "-q", "urgent", "-q", "later"]
  worker = spawn({ "REDIS_URL" => first }, *command, out: File::NULL)
  wait { redis.llen("order") == 10 }
  Process.kill("KILL", worker)
  Process.wait(worker)
  raise "wrong order" if redis.lrange("order", 0, -1) != ["urgent"] * 5 + ["later"] * 5
end

# A process that has to end gives its unfinished jobs back, and the other one runs them.
def shut_down(first, second)
  use first
  Long.perform_async("long")
  pid = wait { redis.lindex("long", 0) }
  Process.kill("TERM", pid.to_i)
  other = wait { redis.lindex("long", 1) }
  raise "the same process" if other == pid
  redis.set("long may end", 1)
  wait { redis.get("long has ended") }
end
