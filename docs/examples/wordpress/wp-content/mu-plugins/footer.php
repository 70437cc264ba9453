<?php
// Adds a line to each page. WordPress loads every file in this folder without an activation.

add_action('wp_footer', function () {
    echo '<p>Thank you for reading.</p>';
});
