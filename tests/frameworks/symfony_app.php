<?php // Symfony's cache with tags. Expects the URLs of two nodes, and prints how many items each step has left.
require "Symfony/Component/Cache/autoload.php";

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter as Cache;

[$first, $second] = array_map(fn($url) => new Cache(Cache::createConnection($url), "app"), array_slice($argv, 1));
$keys = array_map(fn($i) => "item$i", range(0, 199));
$count = fn() => count(array_filter(iterator_to_array($second->getItems($keys)), fn($item) => $item->isHit()));
foreach ($keys as $i => $key) {
    $first->saveDeferred($first->getItem($key)->set($i)->tag([$i % 2 ? "odd" : "even", "digit" . $i % 10]));
}
$first->commit();
$counts = [$count()];
foreach (["digit0", "odd"] as $tag) {
    $first->invalidateTags([$tag]);
    $counts[] = $count();
}
$first->deleteItem("item2");
$counts[] = $count();
$first->clear();
echo json_encode([...$counts, $count()]);
