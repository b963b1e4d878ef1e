# Sidekiq: one producer, and a worker with eight threads on the queues that the arguments name. Sidekiq reads REDIS_URL itself.
require "sidekiq"

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.logger.level = Logger::ERROR

class Welcome
  include Sidekiq::Worker

  def perform(_user, _address)
    Sidekiq.redis { |redis| redis.incr("sent") }
  end
end

if $PROGRAM_NAME == __FILE__
  worker = spawn("sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "8", *ARGV.flat_map { |name| ["-q", name] }, in: File::NULL, out: File::NULL)
  $stdout.sync = true
  total = 0
  $stdin.each_line do |line|
    line.to_i.times { |user| Welcome.set(queue: ARGV[user % ARGV.size]).perform_async(user, "user#{user}@example.com") }
    total += line.to_i
    sleep 0.05 until Sidekiq.redis { |redis| redis.get("sent").to_i } >= total
    puts "done"
  end
  Process.kill("KILL", worker)
end
