# Sidekiq for ExamplesIT, which describes the arguments and the output. No key has a hash tag.
require 'sidekiq'
require 'sidekiq/api'

$stdout.sync = true
Redis.silence_deprecations = true

class Mail
  include Sidekiq::Worker

  def perform(number)
    $stdout.write("ran #{number}\n")
    Sidekiq.redis { |redis| redis.incr('sidekiq-runs') }
  end
end

Sidekiq.configure_server do
  Sidekiq.logger = Logger.new($stderr, level: :warn)
  Sidekiq.options[:poll_interval_average] = 0.2
end

unless Sidekiq.server?
  login = ENV['AITTA_TOKEN'] && ":#{ENV['AITTA_TOKEN']}@"
  Sidekiq.redis = { url: "redis://#{login}#{ARGV[0]}" }
  queues = %w[critical default low]
  worker = spawn({ 'REDIS_URL' => "redis://#{login}#{ARGV[1]}", 'RAILS_ENV' => 'production' },
                 'sidekiq', '-r', File.expand_path(__FILE__), '-c', '5', *queues.flat_map { |queue| ['-q', queue] })
  begin
    input = Thread.new { $stdin.read }
    count = 0
    while input.alive?
      # Keep the backlog short, so that a slow machine can finish it.
      sleep 0.05 while count - Sidekiq.redis { |redis| redis.get('sidekiq-runs') }.to_i > 50
      job = Mail.set(queue: queues[count % 3])
      count % 10 == 9 ? job.perform_in(0.05, count) : job.perform_async(count)
      count += 1
      sleep 0.01
    end
    sleep 0.1 while Sidekiq.redis { |redis| redis.get('sidekiq-runs') }.to_i < count
    raise 'jobs are left over' unless Sidekiq::Stats.new.then { |stats| stats.enqueued + stats.retry_size }.zero?
  ensure
    Process.kill('TERM', worker)
    Process.wait(worker)
  end
  puts "accepted #{count}"
end
