<?php
// Lets visitors upload a file, and adds the release's version to each response.

// The site runs no scheduled events, checks for no updates, and sends no mail.
define('DISABLE_WP_CRON', true);
add_filter('pre_http_request', fn () => new WP_Error('offline', 'Outgoing requests are disabled.'));
add_filter('pre_wp_mail', '__return_false');

header('X-Version: ' . getenv('VERSION'));
if (isset($_GET['attempt'])) {
    file_put_contents('php://stderr', "handled {$_GET['attempt']}\n");
}

if (getenv('VERSION') === '3') {
    add_action('init', fn () => register_gallery_block());
}

add_action('admin_post_nopriv_upload', function () {
    $upload = wp_upload_bits("{$_GET['attempt']}.txt", null, file_get_contents('php://input'));
    if ($upload['error']) {
        wp_die($upload['error']);
    }
    echo wp_make_link_relative($upload['url']);
});
